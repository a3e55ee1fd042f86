/** Reads a member's `/readyz`, which needs no token. */
import { get as getPlain, type IncomingMessage } from "node:http";
import { get as getSecure } from "node:https";
import { formatAddress } from "../base/host-port.ts";
import type { MemberConfig } from "./config/types.ts";

/** `waiting`: running, but not in a cluster yet. `unready`: in a cluster, but leaderless or behind. */
export type ProbedState = "down" | "waiting" | "unready" | "ready";

const probeTimeoutMs = 3_000;

/** Tries both protocols, because a cluster that is being secured has members of both kinds. */
export async function probe({ id, http }: Pick<MemberConfig, "id" | "http">): Promise<ProbedState> {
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
