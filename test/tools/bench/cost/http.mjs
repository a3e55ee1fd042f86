// Counts what one real node, in this process, spends on a warm cycle over HTTP. The client has one request in
// flight, so the machine's speed does not change how requests are batched.
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadClusterFile } from "../../../../dist/server/config/cluster-file.js";
import { startServer } from "../../../../dist/server/server.js";
import { root } from "../../compile.mjs";
import { allocatedBy } from "./measure.mjs";

const host = "127.0.0.1";
const rounds = 1_000;

export async function measureHttpCycle() {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-cost-"));
  const [port, peerPort] = await Promise.all([freePort(), freePort()]);
  const [file, dataPath] = [join(folder, "cluster.yaml"), join(folder, "n1")];
  const members = [{ id: "n1", http: `${host}:${port}`, peer: `${host}:${peerPort}` }];
  writeFileSync(file, JSON.stringify({ clusterName: "cost", members }));
  const init = ["init", "--config", file, "--id", "n1", "--data", dataPath];
  execFileSync(process.execPath, [join(root, "bin/holdfast.js"), ...init], { stdio: "pipe" });
  const { config } = loadClusterFile(file, { environment: {}, flags: new Map() });
  const server = await startServer({
    config,
    id: "n1",
    dataPath,
    version: "1",
    log() {},
    fail: console.error,
  });
  const socket = connect({ host, port, noDelay: true }).setEncoding("utf8");
  try {
    return await measure(socket);
  } finally {
    socket.destroy();
    await server.close();
    rmSync(folder, { recursive: true });
  }
}

async function measure(socket) {
  // A short response arrives in one piece.
  const send = async (line, body) => {
    const json = JSON.stringify(body);
    const headers = `Host: ${host}\r\nContent-Type: application/json\r\nContent-Length: ${json.length}`;
    socket.write(`${line} HTTP/1.1\r\n${headers}\r\nHoldfast-Pass-On: yes\r\n\r\n${json}`);
    const [response] = await once(socket, "data");
    return JSON.parse(response.slice(response.indexOf("{")));
  };
  const open = () => send("POST /v1/sessions", { ttlMs: 600_000 });
  let session = await open();
  for (let tries = 0; session.retryable && tries < 600; tries++)
    session = await new Promise((resolve) => setTimeout(resolve, 100)).then(open);
  const { sessionId, sessionRef } = session;
  let serial = 0;
  const cycles = async (count) => {
    for (let i = 0; i < count; i++) {
      const claimId = `${sessionRef}_${++serial}`;
      const grant = await send("POST /v1/locks/cost:acquire", { sessionId, claimId });
      const end = await send(`DELETE /v1/claims/${claimId}`, { sessionId });
      if (grant.state !== "held" || end.reason !== "released") throw new Error(JSON.stringify([grant, end]));
    }
  };
  await cycles(3 * rounds);
  const before = socket.bytesRead;
  const allocated = await allocatedBy(() => cycles(rounds));
  return {
    allocatedBytes: Math.round(allocated / rounds),
    responseBytes: Math.round((socket.bytesRead - before) / rounds),
  };
}

async function freePort() {
  const server = createServer().listen(0, host);
  await once(server, "listening");
  const { port } = server.address();
  await once(server.close(), "close");
  return port;
}
