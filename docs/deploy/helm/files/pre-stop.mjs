/**
 * The members' preStop hook: `node pre-stop.mjs HOST [PORT]`, where HOST is this pod's name in the Service. It
 * exits when the node can stop without taking the quorum with it. Until then the node keeps serving.
 *
 * A rollout needs this hook, because the StatefulSet controller deletes the highest pod even if a lower one
 * is down, and ignores the disruption budget.
 */
import http from "node:http";
import https from "node:https";
import { setTimeout as sleep } from "node:timers/promises";

/** Far longer than an election, during which no node is ready. */
const unreadyMsMax = 20_000;

const [self, port = 7400] = process.argv.slice(2);
let lastNeededAt = performance.now();

// A node that stays unready is part of no working quorum. That includes a node whose Service was deleted,
// but not one in a DNS outage.
while (performance.now() - lastNeededAt < unreadyMsMax && !(await canStop())) {
  if ([200, "EAI_AGAIN"].includes(await statusOf(self, "/readyz"))) lastNeededAt = performance.now();
  await sleep(1_000);
}

async function canStop() {
  // Loopback comes first, because the name may still resolve to an earlier pod's address.
  let status = await statusOf("127.0.0.1", "/stopz");
  if (status === "ECONNREFUSED") {
    status = await statusOf(self, "/stopz");
    // The node has not started, or has exited.
    if (typeof status !== "number") return true;
  }
  return status === 200;
}

/** Returns the HTTP status, or else the error's code. A rollout may be turning TLS on or off. */
function statusOf(host, path) {
  return probe(https, host, path)
    .catch(() => probe(http, host, path))
    .catch((error) => error.code);
}

/** Like the kubelet's probe, this sends no secret and verifies no certificate. */
function probe(protocol, host, path) {
  return new Promise((resolve, reject) => {
    const options = { host, port, path, agent: false, rejectUnauthorized: false };
    const request = protocol.get(options, (response) => resolve(response.resume().statusCode));
    // The timer starts after any lookup, so that a slow DNS server is not mistaken for a hung node.
    request.on("socket", (socket) => {
      const startTimer = () => socket.setTimeout(5_000, () => request.destroy(new Error("timed out")));
      socket.once("lookup", startTimer).once("connect", startTimer);
    });
    request.on("error", reject);
  });
}
