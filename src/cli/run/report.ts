/**
 * Diagnostic output for `holdfast run`. It goes to stderr only, because stdout belongs to the command. By
 * default, only problems are reported; -v prints one line per event, and --json prints one JSON object per
 * line.
 */

import type { BlockerView, WaitsForView } from "../../api/types.ts";
import { printable } from "../../base/printable.ts";
import { type ClientHost, sleep } from "../../clients/typescript/transport/index.ts";
import { parseProblem } from "../../clients/typescript/values/index.ts";
import type { CliFailure } from "../exit-codes.ts";
import { createOutput, type Output } from "../output.ts";
import { flush, isBackedUp } from "../stderr-queue.ts";
import type { RunHost } from "./host.ts";

type Log = Output["note"];

export type RunReport = ReturnType<typeof createRunReport>;

/** Events that repeat for as long as a wait or an outage lasts. */
const reminders: ReadonlySet<string> = new Set(["waiting", "still-waiting", "still-lingering", "again"]);
const flushMsMax = 250;

export function createRunReport(
  host: RunHost,
  output: Output,
  options: { readonly verbose?: boolean | undefined; readonly json?: boolean | undefined },
) {
  const { stderr } = host.process;
  const isJson = options.json === true || output.format !== "text";
  const isVerbose = isJson || options.verbose === true;
  const events = createOutput(isJson ? "ndjson" : "text", stderr);
  /** Printed even without -v. */
  const warn: Log = (event, text, fields) => {
    if (reminders.has(event) && isBackedUp(stderr)) return;
    events.note(event, isJson ? text : `holdfast: ${text}`, fields);
  };
  /** Printed only with -v or JSON output. */
  const info: Log = (event, text, fields) => {
    if (isVerbose) warn(event, text, fields);
  };
  /**
   * Like `info`, but also printed if stderr is a terminal. Not printed under cron, which would email the
   * output.
   */
  const hint: Log = stderr.isTTY ? warn : info;
  const failure = (failed: CliFailure): void => {
    if (!isJson) return events.failure(failed);
    const { code, exitCode, detail, fields } = failed;
    const { reason, blockedBy } = parseProblem(failed.body);
    events.note("failed", detail, { code, exitCode, detail, reason, blockedBy, ...fields });
  };
  /** Waits until the messages have been written, unless the reader has stalled. */
  const flushBriefly = (): Promise<void> => Promise.race([flush(stderr), sleep(flushMsMax, undefined, host)]);
  return { warn, info, hint, failure, flushBriefly, isVerbose };
}

/** Returns a host that reports, once, that the cluster is out of memory. Such a request is retried until `--timeout`. */
export function withOverloadNotice(host: ClientHost, log: Log): ClientHost {
  let isReported = false;
  const inspect = ({ status, text }: { readonly status: number; readonly text: string }): void => {
    if (status !== 503 || isReported) return;
    const { reason, detail = "" } = parseProblem(text);
    isReported = reason === "claims" || reason === "notes";
    if (isReported) log("waiting", `the cluster is full; retrying (--timeout): ${printable(detail)}`);
  };
  return {
    ...host,
    exchange: async (...request) => {
      const response = await host.exchange(...request);
      inspect(response);
      return response;
    },
  };
}

/** Delay before the first reminder, long enough that a typical wait prints nothing. */
const firstMs = 10_000;
/** Interval between reminders. CI systems kill a job after ten minutes without output. */
const everyMs = 240_000;

/**
 * Calls `log` with the elapsed time after `firstMs`, and then every few minutes. Used even without -v,
 * because many CI systems kill a silent job. Returns a function that stops the reminders.
 */
export function remind(host: ClientHost, log: (passedMs: number) => void): () => void {
  const startedMs = host.readClocks().monotonicMs;
  const tick = (): void => {
    log(host.readClocks().monotonicMs - startedMs);
    cancelTimer = host.after(everyMs, tick, true);
  };
  let cancelTimer = host.after(firstMs, tick, true);
  return () => cancelTimer();
}

/**
 * Returns the last response for a waiting claim, with its elapsed and remaining times adjusted by `passedMs`.
 * All other fields are assumed to be unchanged.
 */
export function agedBy<View extends object>(view: View, passedMs: number): View {
  const moved = Object.entries(view).map(([key, value]) => {
    if (key === "blockedBy")
      return [key, (value as readonly BlockerView[]).map((one) => agedBy({ ...one }, passedMs))];
    if (key === "waitsFor") return [key, agedBy({ ...(value as WaitsForView) }, passedMs)];
    if (typeof value !== "number") return [key, value];
    if (key === "waitedMs" || key === "heldMs") return [key, Math.round(value + passedMs)];
    const isLeft = key === "waitLeftMs" || key === "availableInMs";
    return [key, isLeft ? Math.max(0, Math.round(value - passedMs)) : value];
  });
  return Object.fromEntries(moved);
}
