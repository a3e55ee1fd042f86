/** Tests the messages that `holdfast run` prints when it fails to acquire a lock or loses it. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { runInProcess } from "../../../cli/in-process.ts";
import { type ServerFixture, startServer } from "../../../server/frontend/harness.ts";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";
import { until } from "../../../support/wait.ts";

let server: ServerFixture;
const run = (...args: readonly string[]) =>
  runInProcess(["run", ...args], { PATH: process.env["PATH"], HOLDFAST_ENDPOINTS: server.url });
const state = () => server.node.staleView().state;

beforeEach(async () => {
  server = await startServer({ http: { urlOf: () => undefined } });
});
afterEach(() => server.close());

it("`holdfast run` reports the holder when it times out waiting for the lock", async () => {
  const holder = { sessionId: "0123456789abcdef", ttlMs: 60_000, label: "billing@host7" };
  await server.request("POST", "/v1/sessions", holder);
  await server.request("POST", "/v1/locks/taken:acquire", { sessionId: holder.sessionId, claimId: "c" });

  const { code, stderr } = await run("taken", "--wait", "50ms", "--", "true");

  expect(code).toBe(75);
  expect(stderr).toMatch(/not acquired in time\n\s*held by billing@host7 \(session \w+\) for/);
});

it("`holdfast run` prints nothing when it loses its queue position and requeues", async () => {
  const sessionId = "0123456789abcdef";
  await server.request("POST", "/v1/sessions", { sessionId, ttlMs: 60_000 });
  await server.request("POST", "/v1/locks/anew:acquire", { sessionId, claimId: "c" });
  const waiting = () => [...state().claims.values()].find((claim) => claim.state === "waiting");
  const running = run("anew", "--", "sh", "-c", 'test "$HOLDFAST_FENCE" -gt 0');
  await until(() => waiting() !== undefined);
  const first = waiting();
  await server.request("DELETE", `/v1/claims/${first?.id}`, { sessionId: first?.session.id });
  await until(() => waiting() !== undefined && waiting() !== first);

  await server.request("DELETE", "/v1/claims/c", { sessionId });

  expect(await running).toMatchObject({ code: 0, stderr: "" });
});

it.each([
  [
    "while the command runs",
    "6s",
    /^holdfast: killed was lost: its session was killed: stuck, ask Ann; sending TERM to the command/,
  ],
  ["just before the command exits", "60s", /ran unprotected: its session was killed: stuck, ask Ann$/m],
])(
  "`holdfast run` prints the operator's reason when its session is killed %s",
  async (_when, ttl, pattern) => {
    const { path, remove } = temporaryDirectory();
    const end = join(path, "end");
    const begun = join(path, "begun");
    const work = `touch ${begun}; while [ ! -e ${end} ]; do sleep 0.02; done`;
    const running = run("killed", "--ttl", ttl, "-c", work);
    await until(() => existsSync(begun));
    const [session] = [...state().sessions.values()];
    await server.request("POST", `/v1/sessions/${session?.ref}:kill`, { reason: "stuck, ask Ann" });
    if (ttl === "60s") writeFileSync(end, "");

    const { code, stderr } = await running;
    remove();

    expect(code).toBe(90);
    expect(stderr).toMatch(pattern);
  },
);
