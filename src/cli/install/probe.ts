/** Reads the members' `/readyz`, which needs no token. */
import { get as getPlain, type IncomingMessage } from "node:http";
import { get as getSecure } from "node:https";
import { formatAddress } from "../../base/host-port.ts";
import { sleep } from "../../clients/typescript/transport/index.ts";
import type { MemberConfig } from "../../server/config/types.ts";

/** `waiting`: running, but not in a cluster yet. `unready`: in a cluster, but leaderless or behind. */
export type Health = "down" | "waiting" | "unready" | "ready";

export const probeIntervalMs = 200;
const probeTimeoutMs = 3_000;
const settleMs = 5_000;

export async function probeAll(members: readonly MemberConfig[]): Promise<ReadonlyMap<string, Health>> {
  return new Map(await Promise.all(members.map(async (one) => [one.id, await probeSettled(one)] as const)));
}

/** Like `probe`, but gives an unready member a few seconds, because an election makes every member unready. */
export async function probeSettled(member: MemberConfig): Promise<Health> {
  const deadlineMs = performance.now() + settleMs;
  for (;;) {
    const health = await probe(member);
    if (health !== "unready" || performance.now() > deadlineMs) return health;
    await sleep(probeIntervalMs);
  }
}

/** Tries both protocols, because a cluster that is being secured has members of both kinds. */
export async function probe({ id, http }: MemberConfig): Promise<Health> {
  const path = `${formatAddress(http)}/readyz`;
  const signal = AbortSignal.timeout(probeTimeoutMs);
  const response = (await request(`https://${path}`, signal)) ?? (await request(`http://${path}`, signal));
  if (response?.headers["holdfast-node"] !== id) return "down";
  if (response.statusCode === 200) return "ready";
  return response.headers["holdfast-term"] === undefined ? "waiting" : "unready";
}

/**
 * Like a kubelet's probe, this does not verify the certificate: it sends no secret, and the member's `http.crt`
 * may come from a CA that this host does not know.
 */
function request(url: string, signal: AbortSignal): Promise<IncomingMessage | undefined> {
  const get = url.startsWith("https:") ? getSecure : getPlain;
  return new Promise((resolve) => {
    const options = { signal, agent: false, rejectUnauthorized: false };
    get(url, options, (response) => resolve(response.destroy())).on("error", () => resolve(undefined));
  });
}
