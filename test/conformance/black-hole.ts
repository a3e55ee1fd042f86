/**
 * Makes local ports drop packets like a firewall, without privileges. The kernel ignores new connections to a
 * listener whose accept queue is full.
 */
import { once } from "node:events";
import { connect } from "node:net";
import { Worker } from "node:worker_threads";

const listenAndBlock = `
const { parentPort, workerData: ports } = require("node:worker_threads");
const listen = (port) => new Promise((resolve) => require("node:net").createServer().listen(port, "127.0.0.1", 1, resolve));
Promise.all(ports.map(listen)).then(() => {
  parentPort.postMessage("listening");
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
});`;

/** Returns a function that frees the ports. */
export async function dropPacketsAt(ports: readonly number[]): Promise<() => Promise<unknown>> {
  const worker = new Worker(listenAndBlock, { eval: true, workerData: ports });
  await once(worker, "message");
  // A backlog of 1 holds two connections.
  const fillers = [...ports, ...ports].map((port) => connect(port, "127.0.0.1").on("error", () => undefined));
  return () => {
    for (const socket of fillers) socket.destroy();
    return worker.terminate();
  };
}
