/**
 * The load process: `node load/main.js SPEC`, with SPEC as defined in spec.ts. Prints one JSON line per
 * event. Exits with 0 after printing its result, or with 1 after a `failed` event. Runs as a separate process
 * so that its CPU time is never attributed to a server. Without SPEC, it runs one spec per line of stdin.
 */
import { createInterface } from "node:readline";
import type { LoadEvent, LoadSpec, TimedSpec } from "../spec.ts";
import { runContended } from "./contended.ts";
import { runCrowd } from "./crowd.ts";
import { runFailover } from "./failover.ts";
import { runIdle } from "./idle.ts";
import type { LeasedLock, Library } from "./library.ts";
import { runPairs } from "./pairs.ts";
import { runWatch } from "./watch.ts";

function emit(event: LoadEvent): void {
  process.stdout.write(`${JSON.stringify(event)}\n`);
}

/** Flushes stdout before exiting, because writes to a pipe are asynchronous. */
function end(code: number): void {
  process.stdout.write("", () => process.exit(code));
}

/** Runs specs until stdin closes. The line after a failover spec stops that spec. */
async function serve(): Promise<void> {
  const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
  for (let line = await lines.next(); line.done !== true; line = await lines.next()) {
    const spec = JSON.parse(line.value) as LoadSpec;
    await (spec.work === "failover" ? runFailover(spec, lines.next(), emit) : run(spec));
    emit({ kind: "done" });
  }
}

async function run(spec: TimedSpec): Promise<void> {
  switch (spec.work) {
    case "pairs":
      return runPairs(spec, emit);
    case "contended":
      return runContended(spec, (await import(spec.library)) as Library, emit);
    case "watch":
      return runWatch(spec, emit);
    case "crowd":
      return runCrowd(spec, (await import(spec.library)) as Library<LeasedLock>, emit);
    case "idle":
      return runIdle(spec, (await import(spec.library)) as Library, emit);
  }
}

const [, , argument] = process.argv;
(argument === undefined ? serve() : run(JSON.parse(argument) as TimedSpec)).then(
  () => end(0),
  (error: unknown) => {
    emit({ kind: "failed", text: error instanceof Error ? error.message : String(error) });
    end(1);
  },
);
