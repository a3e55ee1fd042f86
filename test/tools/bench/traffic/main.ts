/**
 * The traffic process for the TypeScript library in the checkout given as the first argument. See
 * ../testbed/traffic.ts for the other arguments and the protocol.
 */
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { pause } from "../../../support/wait.ts";
import { distinctCa } from "../holders/independent.ts";
import type { AcquiredLock } from "../load/spec.ts";

interface Client {
  lock(name: string, options: object): Promise<AcquiredLock & { readonly signal: AbortSignal }>;
  close(): Promise<void>;
}

const [, , checkout, traffic, deadline] = process.argv;
const deadlineMs = Number(deadline);
const { createHoldfast } = (await import(`${checkout}/lib/index.js`)) as {
  createHoldfast(options: { ca: string }): Client;
};
const ca = readFileSync(process.env["HOLDFAST_CA"] ?? "", "utf8");
const shared = traffic === "short-lived" ? undefined : createHoldfast({ ca });
const counts = { started: 0, completed: 0, failed: 0, lost: 0, probed: 0, error: "" };
let serial = 0;
let isLooping = false;

setInterval(() => console.log(JSON.stringify({ atMs: Date.now(), ...counts })), 100);
for await (const line of createInterface({ input: process.stdin })) {
  const [command, count] = line.split(" ");
  isLooping = command === "loop";
  for (let i = 0; i < Number(count); i++)
    void (isLooping ? loop() : command === "call" ? counted() : probe());
}
process.exit(0);

async function attempt(): Promise<void> {
  const name = traffic === "hot" ? "load/hot" : `load/${serial++}`;
  // The leader cannot see a signal's timeout, and needs the limit of a wait for a popular lock.
  const limit = () => (traffic === "hot" ? { deadlineMs } : { signal: AbortSignal.timeout(deadlineMs) });
  const options = deadlineMs > 0 ? limit() : {};
  const client = shared ?? createHoldfast({ ca: distinctCa(ca) });
  try {
    const lock = await client.lock(name, options);
    const loss: unknown = lock.signal.reason;
    await lock.release();
    if (loss !== undefined) throw loss;
  } finally {
    if (client !== shared) await client.close();
  }
}

async function counted(): Promise<boolean> {
  counts.started++;
  try {
    await attempt();
    counts.completed++;
    return true;
  } catch (error) {
    counts.failed++;
    if ((error as { code?: unknown }).code === "lock-lost") counts.lost++;
    counts.error = String(error);
    return false;
  }
}

async function loop(): Promise<void> {
  const shouldContinue = (): boolean => isLooping;
  while (shouldContinue()) if (!(await counted())) await pause(100);
}

async function probe(): Promise<void> {
  await attempt().then(
    () => counts.probed++,
    () => {},
  );
}
