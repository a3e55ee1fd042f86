/** Tests the timing of a run's last steps, with fake timers, processes and sessions. */
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { CliError } from "../../src/cli/exit-codes.ts";
import { finish } from "../../src/cli/run/finish.ts";
import { Monitoring } from "../../src/cli/run/monitoring.ts";
import { type Supervised, supervise } from "../../src/cli/run/supervise.ts";
import { holdPolicyOf } from "../../src/clients/typescript/acquire/hold-policy.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const nothing = (): undefined => undefined;
const report = { info: nothing, warn: nothing };
const { signal } = new AbortController();
const hold = { name: "job", claimId: "claim", names: ["job"], signal };
const signals = {
  forwardTo: nothing,
  forgetHangUpAfter: nothing,
  lastStopSignal: nothing,
  untilStopped: () => signal,
};
const now = (): number => performance.now();
const session = {
  clock: { now, host: { readClocks: () => ({ monotonicMs: now() }) } },
  statusOf: () => ({ kind: "held", untilMs: Infinity }),
  revokeOf: nothing,
  remove: nothing,
  leftMs: () => 60_000,
};
const child = { code: 0, signal: null };

it("notices that killed leftovers have exited before --max-hold ends the hold", async () => {
  let isKilled = false;
  const group = {
    ended: Promise.resolve(child),
    watchdog: { end: nothing },
    signal: (name: string) => {
      isKilled ||= name === "SIGKILL";
    },
    isGone: () => isKilled,
    members: () => [],
    refresh: nothing,
  };
  const plan = { leftovers: "terminate", onLost: "TERM", graceMs: 5_000, maxHoldMs: 3_000 };
  const parts = { group, session, hold, plan, signals, report, maxHoldUntilMs: now() + plan.maxHoldMs };
  const ended = vi.fn();

  void supervise(parts as unknown as Supervised).then(ended);
  await vi.advanceTimersByTimeAsync(plan.maxHoldMs - 1);

  expect(ended.mock.calls).toMatchObject([[{ child, cause: undefined }]]);
});

function finishStep(parts: object, stepSession: object) {
  const policy = holdPolicyOf({ ...hold, session: "named", scope: "named-holder", isReused: false });
  const held = { hold: { ...hold, policy } };
  const monitoring = new Monitoring(parts as never, stepSession as never, held.hold as never);
  return finish(
    { ...parts, monitoring } as never,
    held as never,
    { child, session: stepSession } as never,
    undefined,
  );
}

it("retries the report of a named holder's monitored step until its lease expires", async () => {
  const client = { request: vi.fn(async () => ({ status: 200, body: {} })) };
  const parts = { client, plan: { name: "job", overdueAfterMs: 1_000 }, options: {}, signals, report };

  await finishStep(parts, { ...session, lease: () => ({ ttlUntilMs: now() + 42_000 }) });

  expect(client.request.mock.calls).toMatchObject([[{ method: "POST", timeoutMs: 42_000 }]]);
});

it.each([
  ["note", { once: { note: "monday" } }],
  ["report", { overdueAfterMs: 1_000 }],
])("retries a finished job's %s for many TTLs while the hold is valid", async (verb, job) => {
  const acceptedFromMs = now() + 60_000;
  const accepted: string[] = [];
  const request = async ({ path }: { readonly path: string }) => {
    if (now() < acceptedFromMs)
      throw new CliError({ exitCode: 69, code: "unavailable", detail: "overloaded" });
    accepted.push(path);
    return { status: 200, body: {} };
  };
  const parts = { client: { request }, plan: { name: "job", ...job }, options: {}, signals, report };
  const renewed = { ...session, lease: () => ({ ttlUntilMs: now() + 6_000 }) };

  const ended = finishStep(parts, renewed);
  await vi.advanceTimersByTimeAsync(61_000);

  expect([(await ended).exitCode, accepted[0]]).toEqual([0, `/v1/claims/claim:${verb}`]);
});
