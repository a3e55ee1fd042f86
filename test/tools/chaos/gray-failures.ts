/**
 * Faults in which every member keeps running, but something does not work properly. Each lasts until the
 * cluster has reacted as docs/operations/troubleshooting.md specifies, and reports a violation if it does not.
 */
import { rmSync, writeFileSync } from "node:fs";
import { createRequests } from "../../../src/clients/typescript/routing/requests.ts";
import { pause } from "../../support/wait.ts";
import type { FaultContext, Injection } from "./faults.ts";
import { type Member, timing, ttlMs } from "./members.ts";
import { combineUndos } from "./network.ts";

/** Far longer than any reaction takes, so that a busy machine causes no violation. */
const reactionMsMax = 20_000;

/** Returns how long it took for the condition to hold, as text. Reports a violation if it never does. */
async function expectSoon(
  what: string,
  { reportViolation, isStopping }: FaultContext,
  holds: () => Promise<boolean>,
  limitMs = reactionMsMax,
): Promise<string> {
  const startMs = performance.now();
  while (!(await holds()) && !isStopping()) {
    if (performance.now() - startMs > limitMs) {
      reportViolation(`not within ${limitMs} ms: ${what}`);
      break;
    }
    await pause(50);
  }
  return `${what} after ${Math.round(performance.now() - startMs)} ms`;
}

async function withDiskDelay(member: Member, ms: number, during: () => Promise<string>): Promise<Injection> {
  writeFileSync(member.diskDelayPath, String(ms));
  try {
    return { kind: "installed", detail: await during() };
  } finally {
    rmSync(member.diskDelayPath);
  }
}

/** Returns how a ready leader other than the victim sees the victim, if there is such a leader. */
async function leaderViewOf(victim: Member, { members }: FaultContext) {
  const leader = await members.currentLeader();
  if (leader === undefined || leader === victim || !(await leader.isReady())) return undefined;
  return (await leader.view())?.members.find(({ id }) => id === victim.id);
}

export function hangDisk(victim: Member, context: FaultContext): Promise<Injection> {
  return withDiskDelay(victim, Infinity, () =>
    expectSoon(`${victim.id} with a hung disk is unready and named by another leader`, context, async () => {
      const { problems = [] } = (await leaderViewOf(victim, context)) ?? {};
      return problems.some(({ code }) => code === "disk-stalled") && !(await victim.isReady());
    }),
  );
}

export function slowDisk(victim: Member, context: FaultContext): Promise<Injection> {
  // Below the three election timeouts after which a leader steps down anyway.
  return withDiskDelay(victim, 2.5 * timing.electionTimeoutMs, () =>
    expectSoon(
      `another member leads instead of ${victim.id} with a slow disk`,
      context,
      async () => (await leaderViewOf(victim, context)) !== undefined,
    ),
  );
}

export async function blockDials(victim: Member, holdMs: number, context: FaultContext): Promise<Injection> {
  const { members } = context;
  const others = members.remaining.filter((member) => member !== victim);
  const undo = combineUndos(others.map(({ id }) => members.network.blockDial(id, victim.id)));
  try {
    // By then, a member that receives nothing has given up on its leader.
    await pause(3 * timing.electionTimeoutMs + holdMs);
    const what = `${victim.id} is ready although no member can dial it`;
    return { kind: "installed", detail: await expectSoon(what, context, () => victim.isReady()) };
  } finally {
    undo();
  }
}

export async function shortenTerms(index: number, context: FaultContext): Promise<Injection> {
  const requests = createRequests({
    endpoints: context.members.remaining.map(({ node }) => node.url),
    timeoutMs: 5_000,
  });
  const send = (
    method: "GET" | "POST",
    path: string,
    body?: Record<string, unknown>,
  ): Promise<number | undefined> =>
    requests.request({ method, path, ...(body && { body }) }).then(
      ({ status }) => status,
      () => undefined,
    );
  const sessionId = `never-renewed-${index}`.padEnd(20, "x");
  const opened = await send("POST", "/v1/sessions", { sessionId, ttlMs });
  if (opened !== 200 && opened !== 201)
    return { kind: "indeterminate", reason: "no session could be opened" };
  const hasExpired = async (): Promise<boolean> => {
    await send("POST", "/v1/cluster:transfer-leadership", {});
    await pause(1.5 * timing.electionTimeoutMs);
    return (await send("GET", `/v1/sessions/${sessionId}`)) === 410;
  };
  const what = "a dead session expired while the leader kept changing";
  return { kind: "installed", detail: await expectSoon(what, context, hasExpired, 10 * ttlMs) };
}
