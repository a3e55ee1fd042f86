/**
 * Allocates free local ports. Each vitest worker has its own range, so concurrent tests never get the same
 * port.
 */
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { availableParallelism } from "node:os";

/** The ranges lie below the ephemeral port range. */
const portsFrom = 12_000;
/** There are up to two workers per core, numbered from 1. Programs outside vitest use range 0. */
const ranges = Math.max(5, 2 * availableParallelism() + 1);
const portsOfWorker = Math.floor(20_000 / ranges);
const worker = (Number(process.env["VITEST_POOL_ID"] ?? 0) % ranges) * portsOfWorker;
let next = randomInt(portsOfWorker);

/** Returns unused ports. No port is shared with a concurrent test or with an earlier test in this worker. */
export async function freePorts(count: number): Promise<readonly number[]> {
  const ports: number[] = [];
  for (let tries = 0; ports.length < count && tries < portsOfWorker; tries++) {
    const port = portsFrom + worker + (next++ % portsOfWorker);
    if (await isFree(port)) ports.push(port);
  }
  if (ports.length < count) throw new Error("no free ports");
  return ports;
}

/** Returns the first of 20 consecutive free ports, as `holdfast dev` requires. */
export async function freeBase(): Promise<number> {
  for (;;) {
    const ports = await freePorts(20);
    const [base = 0] = ports;
    if (ports.every((port, i) => port === base + i)) return base;
  }
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}

export function isListening({
  host,
  port,
}: {
  readonly host: string;
  readonly port: number;
}): Promise<boolean> {
  const socket = connect({ host, port });
  return once(socket, "connect")
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}
