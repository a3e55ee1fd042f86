/** Reads the members' readiness, allowing for an election. */
import { sleep } from "../../clients/typescript/transport/index.ts";
import type { MemberConfig } from "../../server/config/types.ts";
import { type ProbedState, probe } from "../../server/readiness-probe.ts";

export const probeIntervalMs = 200;
const settleMs = 5_000;

export async function probeAll(members: readonly MemberConfig[]): Promise<ReadonlyMap<string, ProbedState>> {
  return new Map(await Promise.all(members.map(async (one) => [one.id, await probeSettled(one)] as const)));
}

/** Like `probe`, but gives an unready member a few seconds, because an election makes every member unready. */
export async function probeSettled(member: MemberConfig): Promise<ProbedState> {
  const deadlineMs = performance.now() + settleMs;
  for (;;) {
    const health = await probe(member);
    if (health !== "unready" || performance.now() > deadlineMs) return health;
    await sleep(probeIntervalMs);
  }
}
