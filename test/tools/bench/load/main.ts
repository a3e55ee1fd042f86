/**
 * The load process: `node load/main.js SPEC`, with SPEC as defined in spec.ts. Prints one JSON line per
 * event. Exits with 0 after printing its result, or with 1 after a `failed` event. Runs as a separate process
 * so that its CPU time is never attributed to a server.
 */
import type { LoadEvent, LoadSpec } from "../spec.ts";
import { runContended } from "./contended.ts";
import { runCrowd } from "./crowd.ts";
import { runFailover } from "./failover.ts";
import { runIdle } from "./idle.ts";
import type { Library } from "./library.ts";
import { runPairs } from "./pairs.ts";
import { runWatch } from "./watch.ts";

function emit(event: LoadEvent): void {
  process.stdout.write(`${JSON.stringify(event)}\n`);
}

/** Flushes stdout before exiting, because writes to a pipe are asynchronous. */
function end(code: number): void {
  process.stdout.write("", () => process.exit(code));
}

async function run(spec: LoadSpec): Promise<void> {
  switch (spec.work) {
    case "pairs":
      return runPairs(spec, emit);
    case "failover":
      return runFailover(spec, emit);
    case "contended":
      return runContended(spec, (await import(spec.library)) as Library, emit);
    case "watch":
      return runWatch(spec, emit);
    case "crowd":
      return runCrowd(spec, emit);
    case "idle":
      return runIdle(spec, (await import(spec.library)) as Library, emit);
  }
}

run(JSON.parse(process.argv.at(-1) ?? "") as LoadSpec).then(
  () => end(0),
  (error: unknown) => {
    emit({ kind: "failed", text: error instanceof Error ? error.message : String(error) });
    end(1);
  },
);
