/** Clients of the TypeScript library in the checkout given as the argument. See ../testbed/holders.ts for the protocol. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import type { AcquiredLock } from "../load/spec.ts";
import { distinctCa } from "./independent.ts";

interface Client {
  lock(name: string): Promise<AcquiredLock & { readonly signal: AbortSignal }>;
  elect(name: string, options: object, lead: (term: { signal: AbortSignal }) => Promise<void>): Promise<void>;
}

const { createHoldfast } = (await import(`${process.argv[2]}/lib/index.js`)) as {
  createHoldfast(options: { ca: string }): Client;
};
const ca = readFileSync(process.env["HOLDFAST_CA"] ?? "", "utf8");
const connect = (): Client => createHoldfast({ ca: distinctCa(ca) });
let probe: Client | undefined;

for await (const line of createInterface({ input: process.stdin })) {
  const [command = "", name = ""] = line.split(" ");
  handle(command, name).catch((error: unknown) => console.log(`error ${name} ${error}`));
}
process.exit(0);

async function handle(command: string, name: string): Promise<void> {
  if (command === "ping") return console.log(`pong ${name}`);
  if (command === "elect") return connect().elect(name, {}, ({ signal }) => work(name, signal));
  if (command === "hold") {
    const lock = await connect().lock(name);
    return work(name, lock.signal)
      .finally(() => lock.release())
      .catch(() => {});
  }
  probe ??= connect();
  const lock = await probe.lock(name);
  console.log(`held ${name}`);
  await lock.release();
}

async function work(name: string, signal: AbortSignal): Promise<never> {
  console.log(`held ${name}`);
  if (!signal.aborted) await once(signal, "abort");
  console.log(`lost ${name} ${signal.reason}`);
  throw signal.reason;
}
