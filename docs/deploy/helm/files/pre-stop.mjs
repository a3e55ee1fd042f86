/**
 * The members' preStop hook: `node pre-stop.mjs HOST`, where HOST is this pod's name in the Service. It exits
 * when the node can stop without taking the quorum with it. Until then the node keeps serving.
 *
 * A rollout needs this hook, because the StatefulSet controller deletes the highest pod even if a lower one
 * is down, and ignores the disruption budget.
 */
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { setTimeout as sleep } from "node:timers/promises";

/** Far longer than an election, during which no node is ready. */
const unreadyMsMax = 20_000;

const self = process.argv[2];
let lastNeededAt = performance.now();

// A node that stays unready is part of no working quorum. That includes a node whose Service was deleted.
while (performance.now() - lastNeededAt < unreadyMsMax) {
  // The kubelet updates this file when the release is scaled.
  const members = readFileSync(new URL("members", import.meta.url), "utf8")
    .trim()
    .split("\n");
  // With fewer than three members, every restart interrupts the quorum.
  if (members.length < 3) break;
  const [own, ...others] = await Promise.all([self, ...members.filter((host) => host !== self)].map(stateOf));
  if (others.filter((state) => state === "ready").length > members.length / 2) break;
  if (own !== "unready") lastNeededAt = performance.now();
  await sleep(1_000);
}

/** Returns "ready", "unready", or "unknown" during a DNS outage. A rollout may be turning TLS on or off. */
async function stateOf(host) {
  try {
    const status = await probe(https, host).catch(() => probe(http, host));
    return status === 200 ? "ready" : "unready";
  } catch (error) {
    return error.code === "EAI_AGAIN" ? "unknown" : "unready";
  }
}

/** Returns the status of `/readyz`. Like the kubelet's probe, it sends no secret and verifies no certificate. */
function probe(protocol, host) {
  return new Promise((resolve, reject) => {
    const options = { host, port: 7400, path: "/readyz", agent: false, rejectUnauthorized: false };
    const request = protocol.get(options, (response) => resolve(response.resume().statusCode));
    // The timer starts after the lookup, so that a slow DNS server is not mistaken for a hung node.
    request.on("socket", (socket) =>
      socket.once("lookup", () => socket.setTimeout(3_000, () => request.destroy(new Error("timed out")))),
    );
    request.on("error", reject);
  });
}
