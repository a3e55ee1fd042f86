/**
 * Runs a scenario once without faults, and then fails each of its requests in turn, in every way. Checks that work
 * never overlaps, that each recorded success finished, and that nothing stays held without cause.
 *
 * `npm test` gives each request three of the 21 combinations of fault and extent. Any higher scale runs all.
 */
import { expect, it } from "vitest";
import type { LockView } from "../../../src/api/types.ts";
import { isExhaustive } from "../scale.ts";
import { createWorld, type Faults, type RequestFault, type SentRequest, type World } from "./world.ts";

/**
 * Starts a subject with these faults and a rival without, under the locks `a` and `b`. Resolves when both have
 * ended.
 */
export type StepScenario = (world: World, faults: Faults) => Promise<unknown>;

const [ttlMs, lockDelayMs] = [6_000, 1_000];
/** The subject's request timeout. */
export const timeoutMs = 3_000;
/** Longer than a lease and its lock-delay, so that work which ignores a loss overlaps the rival's. */
export const workMs = 8_000;
const outageMs = 9_000;

const faultKinds: Readonly<Record<string, RequestFault>> = {
  "is never delivered": "undelivered",
  "is applied without a response": "no-response",
  "is applied, and its connection breaks": "reset",
  "arrives late": { requestDelayMs: 4_000 },
  "gets a late response": { responseDelayMs: 2_500 },
  "is rejected as retryable": { status: 503, body: { code: "unavailable" } },
  "is rejected as forbidden": { status: 403, body: { code: "forbidden" } },
};

/** What else fails for `outageMs` after the first fault. */
const extents: Readonly<
  Record<string, (first: SentRequest, later: SentRequest, fault: RequestFault) => RequestFault | undefined>
> = {
  once: () => undefined,
  "with its retries": (first, later, fault) => (later.kind === first.kind ? fault : undefined),
  "before a partition": () => "undelivered",
};

export function testEveryStep(scenario: StepScenario, { isOnce = false } = {}): void {
  it.each(Object.entries(faultKinds))("stays safe if any request %s", async (_, fault) => {
    const steps: string[] = [];
    // Lists are scanned in slices of real time, so the number of renewals during the final checks varies.
    let isChecking = false;
    const record: Faults = ({ kind }) => void (isChecking || steps.push(kind));
    const healthy = await check(scenario, record, () => (isChecking = true));
    expect(healthy.spans.length).toBeGreaterThan(0);
    expect(healthy.spans.filter(({ isFinished }) => !isFinished)).toEqual([]);
    if (isOnce) expect(healthy.spans).toHaveLength(1);

    const kinds = Object.values(faultKinds);
    let turn = 0;
    for (const [step, kind] of steps.entries()) {
      // Renewals repeat for as long as the work lasts. The first two and the last one stand for all.
      const isRepeat =
        steps.slice(0, step).filter((each) => each === kind).length >= 2 && step < steps.lastIndexOf(kind);
      if (kind === "keepalive" && isRepeat) continue;
      for (const [extent, laterFault] of Object.entries(extents)) {
        if (!isExhaustive && turn++ % kinds.length !== kinds.indexOf(fault)) continue;
        let first: SentRequest | undefined;
        let count = 0;
        const faults: Faults = (request) => {
          if (count++ === step) first = request;
          if (first === undefined || request.atMs > first.atMs + outageMs) return undefined;
          return request === first ? fault : laterFault(first, request, fault);
        };
        try {
          const { spans } = await check(scenario, faults);
          expect(first?.kind, "the run is not deterministic").toBe(kind);
          if (isOnce && extent === "once" && fault === "reset") expect(spans).toHaveLength(1);
        } catch (error) {
          (error as Error).message = `request ${step} (${kind}), ${extent}: ${(error as Error).message}`;
          throw error;
        }
      }
    }
  });
}

async function check(scenario: StepScenario, faults: Faults, beforeChecks?: () => unknown): Promise<World> {
  const world = await createWorld({ settings: { defaultTtlMs: ttlMs, lockDelayMs } });
  let hasEnded = false;
  const ended = scenario(world, faults).finally(() => (hasEnded = true));
  ended.catch(() => undefined);
  await world.waitFor(() => hasEnded, 1_000);
  await ended;
  beforeChecks?.();

  for (const [i, span] of world.spans.entries()) {
    const overlapping = world.spans
      .slice(i + 1)
      .filter(({ lock, startMs }) => lock === span.lock && startMs < span.endMs);
    expect(overlapping, `work overlaps ${JSON.stringify(span)}`).toEqual([]);
  }
  // The rival skips a job that is recorded as done, so a false record leaves no finished work.
  expect(
    world.spans.some(({ isFinished }) => isFinished),
    "no work has finished",
  ).toBe(true);
  const busyLocks = async () =>
    (await world.request<{ items: LockView[] }>("GET", "/v1/locks")).items.filter(
      ({ state }) => state !== "free",
    );
  if ((await busyLocks()).length > 0) await world.advance(outageMs + ttlMs + lockDelayMs);
  expect(await busyLocks(), "a lock is still held").toEqual([]);
  const successes = (await world.job("a"))?.runs?.filter(({ outcome }) => outcome === "succeeded") ?? [];
  const finished = world.spans.filter(({ isFinished }) => isFinished);
  expect(successes.length, "unfinished work is reported as a success").toBeLessThanOrEqual(finished.length);
  return world;
}
