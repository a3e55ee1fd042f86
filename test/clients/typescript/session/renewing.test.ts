import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { createClaims } from "../../../../src/clients/typescript/protocol/claims.ts";
import { createRequests } from "../../../../src/clients/typescript/routing/requests.ts";
import { renewalOver } from "../../../../src/clients/typescript/session/keepalive.ts";
import { beginLease } from "../../../../src/clients/typescript/session/lease.ts";
import { createLeaseKeeper } from "../../../../src/clients/typescript/session/lease-keeper.ts";
import { ClientSession } from "../../../../src/clients/typescript/session/session.ts";
import { createElapsedClock } from "../../../../src/clients/typescript/transport/elapsed-clock.ts";
import type { ClientHost } from "../../../../src/clients/typescript/transport/host.ts";
import { fakeTimeHost } from "../fake-time-host.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const grant = { leaseMs: 13_500, ttlMs: 15_000, renewAfterMs: 1_500, revision: 1, ended: [] };
type Reply = { afterMs?: number; status?: number; body?: object; location?: string; code?: string };
const silent: Reply = { afterMs: 600_000 };
const refused: Reply = { code: "ECONNREFUSED" };
const noLeader: Reply = { status: 503, body: { code: "no-leader", detail: "No leader.", retryAfterMs: 500 } };

/** Keeps a lease for 30 s. `reply` is given a try's node, from 0, and its time. Nodes beyond `configured` are discovered. */
async function renew(
  reply: (node: number, nowMs: number) => Reply,
  { nodes = 3, configured = Infinity, leaseMs = grant.leaseMs } = {},
) {
  const endpoints = Array.from({ length: nodes }, (_, node) => `http://n${node}`);
  const tries: { node: number; atMs: number; inFlight: number }[] = [];
  const pending = new Set<unknown>();
  const exchange: ClientHost["exchange"] = (url, { ending = {}, headers }) =>
    new Promise((resolve, reject) => {
      const isQuery = url.endsWith("/v1/cluster");
      if (!isQuery)
        expect([url, headers?.["holdfast-pass-on"]]).toEqual([expect.stringMatching(/:keepalive$/), "yes"]);
      const node = Number(new URL(url).host.slice(1));
      const {
        afterMs = 50,
        status = 200,
        body = { ...grant, leaseMs, keepAliveNodes: 3 },
        location,
        code,
      } = reply(node, clock.now());
      const timer = setTimeout(() => {
        pending.delete(timer);
        if (code) reject(Object.assign(new Error(code), { code, isSent: false }));
        else
          resolve({ status, headers: { "holdfast-node": `n${node}`, location }, text: JSON.stringify(body) });
      }, afterMs);
      tries.push({ node, atMs: clock.now(), inFlight: pending.add(timer).size });
      ending.end = () => {
        clearTimeout(timer);
        pending.delete(timer);
        reject(new Error("aborted"));
      };
    });
  const readClocks = () => ({ monotonicMs: performance.now(), wallMs: Date.now() });
  const host = { ...fakeTimeHost, readClocks, exchange };
  const clock = createElapsedClock(host);
  const requests = createRequests({ endpoints: endpoints.slice(0, configured), timeoutMs: leaseMs, host });
  requests.adopt(endpoints);
  const send = renewalOver(requests, "s1");
  const ended = new AbortController();
  const kept = createLeaseKeeper({ clock, lease: beginLease({ grant, sentAtMs: 0, nowMs: 0 }), send }).keep(
    ended.signal,
    () => {},
  );
  await vi.advanceTimersByTimeAsync(30_000);
  ended.abort();
  const { phase, detail } = await kept;
  expect(pending.size).toBe(0);
  return { isValid: phase !== "unknown", detail, tries, nodes: tries.map(({ node }) => node) };
}

describe("a lease stays valid", () => {
  it.each([3_700, 6_000])("when each renewal takes %i ms", async (afterMs) => {
    expect((await renew(() => ({ afterMs }))).isValid).toBe(true);
  });

  it("when one node rejects the access token", async () => {
    expect((await renew((node) => (node === 0 ? { status: 401 } : {}))).isValid).toBe(true);
  });

  it("when all requests of 9 s are lost", async () => {
    expect((await renew((_, ms) => (ms >= 9_000 && ms < 18_000 ? silent : {}))).isValid).toBe(true);
  });

  it("when two of three nodes never respond", async () => {
    expect((await renew((node) => (node < 2 ? silent : {}))).isValid).toBe(true);
  });

  it("when its only endpoint is partitioned from members that were unreachable at first", async () => {
    const before = (node: number): Reply => (node === 0 ? {} : silent);
    const after = (node: number): Reply => (node === 0 ? noLeader : {});
    const { detail } = await renew((node, ms) => (ms < 10_000 ? before : after)(node), { configured: 1 });
    expect(detail).toBeUndefined();
  });

  it.each(Object.entries({ silent: undefined, refused, noLeader }))(
    "through 11 s of %s",
    async (_, fault) => {
      for (const nodes of [1, 3])
        for (const fromMs of [8_300, 9_000]) {
          const reply = (_: number, ms: number) =>
            ms >= fromMs && ms < fromMs + 11_000 ? (fault ?? { afterMs: fromMs + 11_000 - ms }) : {};
          expect((await renew(reply, { nodes })).detail).toBeUndefined();
        }
    },
  );
});

describe("keepalives", () => {
  it("rotate over three of five nodes", async () => {
    const { nodes } = await renew(() => ({}), { nodes: 5 });
    expect(nodes.slice(-6).sort()).toEqual([0, 0, 1, 1, 2, 2]);
  });

  it("return to a discovered member that has recovered", async () => {
    const { nodes } = await renew((node, ms) => (node > 0 && ms < 10_000 ? refused : {}), { configured: 1 });
    expect(nodes.slice(-3).sort()).toEqual([0, 1, 2]);
  });

  it("stay with the leader of a cluster that neither proxies nor asks for rotation", async () => {
    const { nodes } = await renew((node) =>
      node === 7 ? { body: grant } : { status: 307, location: "http://n7/" },
    );
    expect(nodes.join("")).toMatch(/^[0127]{1,8}7+$/);
  });

  it("have at most three copies in flight", async () => {
    const { tries } = await renew(() => silent, { nodes: 5 });
    expect(Math.max(...tries.map(({ inFlight }) => inFlight))).toBe(3);
  });

  it("of a long lease continue within seconds when one node falls silent", async () => {
    const { tries } = await renew((node, ms) => (node === 1 && ms > 5_000 ? silent : {}), {
      leaseMs: 3_600_000,
    });
    expect(tries.at(-1)?.atMs).toBeGreaterThan(25_000);
  });

  it("obey retryAfterMs", async () => {
    const { tries } = await renew(() => noLeader);
    expect(tries.slice(0, 3).map(({ atMs }) => atMs)).toEqual([1_500, 2_050, 2_600]);
  });
});

describe("a lapse", () => {
  it("names each node's result", async () => {
    expect((await renew((node) => [silent, refused, noLeader][node] ?? {})).detail).toBe(
      "last renewed 13.5 s ago; tried http://n0 (no response), http://n1 (connection refused), http://n2 (No leader); the client was not stalled",
    );
  });

  it.each([7_000, 20_000])("reports that the client was suspended for %i ms", async (ms) => {
    setTimeout(() => vi.setSystemTime(Date.now() + ms), 2_200);
    expect((await renew(() => silent)).detail).toContain(`the client was stalled for ${ms / 1000}.0 s`);
  });
});

it("closing a session aborts the query that a keepalive has started", async () => {
  let [keepAlives, isAborted] = [0, false];
  const exchange: ClientHost["exchange"] = async (url, { ending = {} }) => {
    if (url.endsWith(":keepalive")) keepAlives++;
    else if (keepAlives > 0 && url === "http://n1/v1/cluster")
      await new Promise(() => (ending.end = () => (isAborted = true)));
    const text = JSON.stringify({ ...grant, clusterId: "c", keepAliveNodes: 3, members: [] });
    return { status: 200, headers: { "holdfast-node": new URL(url).host }, text };
  };
  const parts = { host: { ...fakeTimeHost, exchange }, timeoutMs: 10_000 };
  const requests = createRequests({ ...parts, endpoints: ["http://n0", "http://n1"] });
  const [claims, clock] = [createClaims({ ...parts, requests }), createElapsedClock(parts.host)];
  const own = { ttlMs: 15_000, lockDelayMs: 0, label: "test", metadata: {} };
  const session = await ClientSession.open({ ...parts, ...own, requests, claims, clock, maxStallMs: 0 });
  await session.verify();
  await vi.advanceTimersByTimeAsync(10);
  expect([keepAlives, isAborted]).toEqual([1, false]);

  await session.close();

  expect(isAborted).toBe(true);
});
