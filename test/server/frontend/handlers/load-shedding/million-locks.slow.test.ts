/**
 * No read route blocks the event loop for long, however many locks exist. The test walks the route table, so
 * a new route is covered automatically. It measures the main thread's CPU time, which does not depend on the
 * machine's load, and takes the best of three requests to exclude garbage collection.
 */
import { existsSync, readFileSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Route, routes } from "../../../../../src/api/routes.ts";
import { OldestClaims } from "../../../../../src/server/metrics/oldest-claims.ts";
import { TestMachine } from "../../../../core/locks/test-machine.ts";
import { type ServedNode, serve, stubNode } from "../../harness.ts";

const schedstat = "/proc/thread-self/schedstat";
const cpuMs = (): number => Number(readFileSync(schedstat, "latin1").split(" ")[0]) / 1e6;

const sessions = 100;
const locksPerSession = 10_000;
const idOf = (session: number): string => `${session}-session`.padEnd(32, "0");

/** The parameters to try, in addition to none, on every route that accepts them. */
const queries = [
  "state=held",
  "state=delayed",
  "state=free",
  "prefix=none/",
  "limit=1000",
  "last=1000",
  "since=0&pollMs=0",
];

function pathsOf({ path, query }: Route): readonly string[] {
  const id = path.startsWith("/v1/claims") ? "c0-0" : path.startsWith("/page") ? "main.js" : idOf(0);
  const filled = path.replace("{name}", "tenant/0/order/0").replace("{id}", id);
  const accepted = Object.keys((query as { properties?: object }).properties ?? {});
  const tried = queries.filter((one) =>
    [...new URLSearchParams(one).keys()].every((key) => accepted.includes(key)),
  );
  return [filled, ...tried.map((one) => `${filled}?${one}`)];
}

/** Returns the longest CPU time between two event loop iterations during the request. */
async function stallMsOf(url: string): Promise<{ readonly ms: number; readonly status: number }> {
  let status: number | undefined;
  const response = fetch(url).then(async (answer) => {
    await answer.arrayBuffer();
    status = answer.status;
  });
  let ms = 0;
  for (let before = cpuMs(); status === undefined; ) {
    await Promise.race([
      response.then(() => setImmediate()),
      new Promise((resolve) => setTimeout(resolve, 1)),
    ]);
    const after = cpuMs();
    ms = Math.max(ms, after - before);
    before = after;
  }
  return { ms, status };
}

describe.skipIf(!existsSync(schedstat)).each([
  ["packed", 10_000],
  ["unpacked, like keys with a TTL", Infinity],
])("with a million locks (%s)", (_, idleEntries) => {
  let served: ServedNode;

  beforeAll(async () => {
    const machine = new TestMachine({}, true, { idleEntries });
    machine.checksEach = false;
    machine.raiseVersion();
    for (let session = 0; session < sessions; session++) {
      machine.open(idOf(session), { ttlMs: 3_600_000 });
      for (let i = 0; i < locksPerSession; i++)
        machine.acquire(idOf(session), `c${session}-${i}`, { lock: `tenant/${session}/order/${i}` });
      machine.log.length = 0;
    }
    machine.do({ kind: "set-semaphore", name: "pool", capacity: 1 });
    const { state } = machine;
    expect(state.heldCount).toBe(1_000_000);
    // A new revision for each read defeats the response caches.
    let revision = state.revision;
    const view = () => ({ state, clusterTimeMs: state.now, revision });
    const node = stubNode({
      staleView: view,
      read: (reply) => {
        revision++;
        reply({ kind: "confirmed", view: view() });
      },
      recordResponded: () => {},
      snapshot: (reply) => reply({ kind: "failed", why: "snapshots are made by another process" }),
    });
    const text = async () => JSON.stringify(await new OldestClaims().read(state));
    served = await serve(node, { http: { metrics: { contentType: "text/plain", text } } });
  }, 240_000);

  afterAll(() => served.server.close());

  const reads = Object.entries<Route>(routes).filter(([, { method }]) => method === "GET");

  it.each(reads)(
    "%s never blocks the event loop for more than 50 ms",
    { timeout: 120_000 },
    async (_id, route) => {
      for (const path of pathsOf(route)) {
        const runs = [];
        for (let i = 0; i < 3; i++) runs.push(await stallMsOf(served.url + path));

        expect(runs[0]?.status, path).not.toBe(500);
        expect(Math.min(...runs.map(({ ms }) => ms)), path).toBeLessThan(50);
      }
    },
  );
});
