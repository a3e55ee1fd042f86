import { describe, expect, onTestFinished, test } from "vitest";
import type { Lease, LeaseGrant } from "../../../../src/clients/typescript/session/lease.ts";
import { beginLease } from "../../../../src/clients/typescript/session/lease.ts";
import {
  createLeaseKeeper,
  type KeepAliveReply,
  type KeepAliveRequest,
} from "../../../../src/clients/typescript/session/lease-keeper.ts";
import { createElapsedClock } from "../../../../src/clients/typescript/transport/elapsed-clock.ts";
import { machineHost } from "../../../../src/clients/typescript/transport/host.ts";
import { until } from "../../../support/wait.ts";

const grant: LeaseGrant = { leaseMs: 60_000, ttlMs: 61_000, renewAfterMs: 1, revision: 1, ended: [] };

/** Creates a clock that follows real time. `skip` moves its wall clock forward to simulate a suspend. */
function clocks() {
  let skippedMs = 0;
  const readClocks = () => ({ monotonicMs: performance.now(), wallMs: performance.now() + skippedMs });
  const clock = createElapsedClock({ ...machineHost, readClocks });
  return { clock, skip: (ms: number) => (skippedMs += ms) };
}

function keeperWith(
  send: (request: KeepAliveRequest) => Promise<KeepAliveReply>,
  overrides: Partial<LeaseGrant> = {},
) {
  const { clock, skip } = clocks();
  const lease = beginLease({ grant: { ...grant, ...overrides }, sentAtMs: 0, nowMs: clock.now() });
  const keeper = createLeaseKeeper({ clock, lease, send });
  return { keeper, skip };
}

const neverRespond = ({ signal }: KeepAliveRequest) =>
  new Promise<KeepAliveReply>((_resolve, reject) => {
    signal?.addEventListener("abort", () => reject(signal.reason));
  });

describe("the lease keeper", () => {
  test("detects that the lease lapsed during a system suspend, and aborts the renewal in flight", async () => {
    let isAborted = false;
    const { keeper, skip } = keeperWith((request) => {
      skip(70_000);
      request.signal?.addEventListener("abort", () => (isAborted = true));
      return neverRespond(request);
    });

    const lease = await keeper.keep(new AbortController().signal, () => {});

    expect(lease.phase).toBe("unknown");
    expect(isAborted).toBe(true);
  });

  test("reports jeopardy when renewals get no response, then a lapse at the deadline", async () => {
    const phases: Lease["phase"][] = [];
    const { keeper } = keeperWith(async () => ({ kind: "no-response" }), { leaseMs: 300 });

    await keeper.keep(new AbortController().signal, ({ phase }) => phases.push(phase));

    expect([...new Set(phases)]).toEqual(["healthy", "jeopardy", "unknown"]);
  });

  test("can be restarted after an abort, and propagates an exception from its transport", async () => {
    let count = 0;
    const controller = new AbortController();
    const { keeper } = keeperWith(async (request) => {
      count++;
      if (count === 1) {
        setImmediate(() => controller.abort());
        return neverRespond(request);
      }
      if (count === 2) return { kind: "granted", grant: { ...grant, renewAfterMs: 1 } };
      throw new Error("a bug");
    });
    const first = keeper.keep(controller.signal, () => {});
    expect((await first).phase).toBe("healthy");

    await expect(keeper.keep(new AbortController().signal, () => {})).rejects.toThrow("a bug");
    expect(count).toBe(3);
  });

  test("sends one renewal at a time, so each lease is measured from the request that obtained it", async () => {
    const replies: ((reply: KeepAliveReply) => void)[] = [];
    const { keeper } = keeperWith(() => new Promise((resolve) => replies.push(resolve)));
    const first = keeper.renew();
    const second = keeper.renew();
    await new Promise((resolve) => setTimeout(resolve, 30));
    expect(replies.length).toBe(1);

    const respondedAtMs = keeper.clock.now();
    replies[0]?.({ kind: "granted", grant });

    expect((await first).validUntilMs).toBeLessThan(respondedAtMs + grant.leaseMs);
    await new Promise((resolve) => setTimeout(resolve, 0));
    expect(replies.length).toBe(2);
    replies[1]?.({ kind: "gone", detail: "Gone." });
    expect((await second).phase).toBe("lost");
  });

  test("sends only one of the renewals that have waited behind another", async () => {
    const replies: ((reply: KeepAliveReply) => void)[] = [];
    const { keeper } = keeperWith(() => new Promise((resolve) => replies.push(resolve)));
    const renewals = [keeper.renew(), keeper.renew(), keeper.renew()];

    const sentCounts: number[] = [];
    for (const index of renewals.keys()) {
      await new Promise(setImmediate);
      sentCounts.push(replies.length);
      replies[index]?.({ kind: "granted", grant });
    }
    await Promise.all(renewals);

    expect(sentCounts).toEqual([1, 2, 3]);
  });

  test.each(["succeeds", "is aborted"])("resumes its renewals when a slow extra one %s", async (ending) => {
    const replies: ((reply: KeepAliveReply) => void)[] = [];
    const { keeper } = keeperWith(
      (request) =>
        Promise.race([
          neverRespond(request),
          new Promise<KeepAliveReply>((resolve) => replies.push(resolve)),
        ]),
      { leaseMs: 3_600_000 },
    );
    const [extra, keeping] = [new AbortController(), new AbortController()];
    onTestFinished(() => keeping.abort());
    const renewed = keeper.renew({ signal: extra.signal }).catch(() => undefined);
    void keeper.keep(keeping.signal, () => {});

    if (ending === "succeeds") replies[0]?.({ kind: "granted", grant });
    else extra.abort();
    await renewed;

    await until(() => replies.length === 2);
    expect(keeper.current().isRenewing).toBe(true);
  });

  test("sends the last seen revision with a renewal, and stops renewing once the lease is lost", async () => {
    const seenRevisions: (number | undefined)[] = [];
    const { keeper } = keeperWith(async ({ seen }) => {
      seenRevisions.push(seen);
      return { kind: "gone", detail: "Gone." };
    });

    expect((await keeper.renew({ seen: 5 })).phase).toBe("lost");
    expect((await keeper.renew()).phase).toBe("lost");
    expect(seenRevisions).toEqual([5]);
  });
});
