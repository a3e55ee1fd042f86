/**
 * A client process that runs applications against the cluster. On request, it acts as the paused writer or
 * that writer's rival. The controller forks this process and communicates with it over IPC. The process exits
 * when the IPC channel closes. A separate process lets SIGSTOP pause a client without pausing the controller.
 */

import { pause } from "../../support/wait.ts";
import type { FencedAccess } from "../check/resource.ts";
import { HistoryWriter } from "../check/writer.ts";
import { ChaosApplication } from "./application.ts";
import { nowMs } from "./clock.ts";
import type { FromWorkload, ToWorkload, WorkloadSpec } from "./messages.ts";
import { writeLate, writeMeanwhile } from "./paused-writer.ts";
import type { ClientOptions } from "./recorded-client.ts";

const history = new HistoryWriter(nowMs);
/** The history of the locks shared with the Python and Go clients. Only its hold intervals are checked. */
const common = new HistoryWriter(nowMs);
const complaints: string[] = [];
const pendingUses = new Map<number, (value: number | undefined) => void>();
let uses = 0;
let applications: readonly ChaosApplication[] = [];
let isDraining = false;
let running: Promise<unknown> = Promise.resolve();
let spec: WorkloadSpec | undefined;

function send(message: FromWorkload, onSent?: () => void): void {
  process.send?.(message, undefined, undefined, onSent);
}

function reportViolation(text: string): void {
  complaints.push(text);
}

/** Forwards the resource access to the controller, which hosts the resource. */
function use(grip: FencedAccess, read: number | undefined): Promise<number | undefined> {
  const id = ++uses;
  return new Promise((resolve) => {
    pendingUses.set(id, resolve);
    send({ kind: "use", id, grip, read });
  });
}

/** Returns a function that notifies the controller and then pauses this process. */
function stopAt(name: string): (fence: number) => Promise<void> {
  return async (fence) => {
    await new Promise<void>((onSent) => send({ kind: "asleep", name, fence }, onSent));
    process.kill(process.pid, "SIGSTOP");
  };
}

/** Contends with the Python and Go clients for the common locks until the run starts draining. */
async function takeCommonLocks(options: ClientOptions, names: readonly string[]): Promise<void> {
  for (let i = 0; !isDraining; i++) {
    await writeMeanwhile({ ...options, history: common }, names[i % names.length] ?? "");
    await pause(100);
  }
}

async function handleMessage(message: ToWorkload): Promise<void> {
  if (message.kind === "used") {
    pendingUses.get(message.id)?.(message.value);
    pendingUses.delete(message.id);
  }
  if (message.kind === "begin") spec = message.spec;
  const known = spec;
  if (known === undefined) return;
  const optionsOf = (name: string): ClientOptions => ({ name, spec: known, history, reportViolation, use });
  const { clients, commonLocks } = known;
  switch (message.kind) {
    case "begin":
      applications = clients.map((name) => new ChaosApplication(optionsOf(name)));
      running = Promise.all([
        ...applications.map((application) => application.run()),
        ...clients.slice(0, 1).map((name) => takeCommonLocks(optionsOf(`${name}-common`), commonLocks)),
      ]);
      return send({ kind: "ready" });
    case "sleep": {
      const { name, client } = message;
      return send({ kind: "slept", name, outcome: await writeLate(optionsOf(client), name, stopAt(name)) });
    }
    case "rival": {
      const { name, client } = message;
      return send({ kind: "rivalled", name, fence: await writeMeanwhile(optionsOf(client), name) });
    }
    case "drain":
      isDraining = true;
      for (const application of applications) application.stop();
      await running;
      return send({ kind: "drained" });
    case "report": {
      const leaseIntervals = [...history.records.leaseIntervals, ...common.records.leaseIntervals];
      return send({ kind: "report", report: { ...history.records, leaseIntervals, complaints } });
    }
    default:
  }
}

process.on("message", (message: ToWorkload) => {
  handleMessage(message).catch((error: unknown) =>
    reportViolation(`a client failed: ${error instanceof Error ? error.stack : String(error)}`),
  );
});
process.on("disconnect", () => process.exit(0));
setInterval(() => send({ kind: "count", completed: history.completedCount }), 500).unref();
