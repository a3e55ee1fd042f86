/**
 * `node name-check.mjs OLD NEW` fails if a cluster runs under the name OLD. As a dependency, chart 0.3.0 used
 * its parent's name, which `helm template` cannot look up. Applying the name NEW would then start an empty
 * cluster, and pruning would delete the old one.
 */
import http from "node:http";
import https from "node:https";

const [oldName, newName] = process.argv.slice(-2);
const [old, current] = await Promise.all([oldName, newName].map(statesOf));
const isFound = old.has("ready") || old.has("unready");
// A NetworkPolicy or a DNS outage may hide the old cluster. That matters only until the new one exists.
const isHidden = (old.has("silent") || old.has("unknown")) && !current.has("ready") && !current.has("silent");

if (isFound || isHidden) {
  console.error(
    `A Holdfast cluster ${isFound ? "is" : "may be"} running as "${oldName}", but this chart is named "${newName}".
To keep that cluster, set this chart's fullnameOverride to "${oldName}".
To run a separate one, set it to "${newName}".`,
  );
  process.exitCode = 1;
}

async function statesOf(name) {
  return new Set(await Promise.all([0, 1, 2, 3, 4].map((number) => stateOf(`${name}-${number}`, name))));
}

/** Returns "absent" also for another program, because the parent may have a StatefulSet of that name. */
async function stateOf(id, service) {
  try {
    const host = `${id}.${service}`;
    const { headers, statusCode } = await probe(https, host).catch(() => probe(http, host));
    if (headers["holdfast-node"] !== id) return "absent";
    return statusCode === 200 ? "ready" : "unready";
  } catch (error) {
    if (["EAI_AGAIN", "EHOSTUNREACH"].includes(error.code)) return "unknown";
    return error.message === "silent" ? "silent" : "absent";
  }
}

/** Sends no secret, and verifies no certificate. */
function probe(protocol, host) {
  return new Promise((resolve, reject) => {
    const options = { host, port: 7400, path: "/readyz", agent: false, rejectUnauthorized: false };
    const request = protocol.get(options, (response) => resolve(response.destroy())).on("error", reject);
    request.on("socket", (socket) =>
      socket.once("lookup", () => socket.setTimeout(3_000, () => request.destroy(new Error("silent")))),
    );
  });
}
