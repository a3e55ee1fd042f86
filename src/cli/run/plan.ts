/**
 * Validates the options of `holdfast run` and turns them into a plan. Also computes the exit code and the
 * times at which to signal and kill the command. Pure: no clock, processes or requests. docs/reference/run.md
 * describes the same rules.
 */

import { overdueAfterMsMax, overdueAfterMsMin, utf8Length } from "../../api/names.ts";
import { unreachable } from "../../base/assert.ts";
import { shellQuote } from "../../base/shell-quote.ts";
import type { AttemptPlan } from "../../clients/typescript/jobs/index.ts";
import type { ClaimStatus } from "../../clients/typescript/session/index.ts";
import { type RequestedResources, wantedName } from "../../clients/typescript/values/index.ts";
import { type CliFailure, exitCodes, usageError } from "../exit-codes.ts";
import { formatNoteLine } from "../messages.ts";
import { checkTarget, lockNameOf, noteOf, type TargetOptions, wantedOf } from "../operands.ts";
import type { ClientFlags } from "../options.ts";
import { type EndSignal, type ForwardedName, signalExitCode } from "../signals.ts";

/** What to do with processes that outlive the command. */
export type LeftoverPolicy = "wait" | "terminate" | "ignore";

export interface RunOptions extends ClientFlags, TargetOptions {
  readonly conflictExitCode?: number;
  readonly ifHeld?: "fail" | "skip";
  readonly ttl?: number;
  readonly lockDelay?: number;
  readonly maxHold?: number;
  readonly atLeast?: number;
  readonly once?: string;
  readonly newer?: number;
  readonly overdueAfter?: number;
  readonly schedule?: string;
  readonly timeZone?: string;
  readonly dueWithin?: number;
  readonly rerun?: boolean;
  readonly keepStderr?: boolean;
  readonly leftovers?: LeftoverPolicy;
  readonly forwardTo?: RunPlan["forwardTo"];
  /** Set by `elect`. */
  readonly isElection?: boolean;
  /** Applies only to `elect`. */
  readonly value?: string;
  readonly onLost?: EndSignal;
  readonly grace?: number;
  readonly ignore?: readonly ForwardedName[];
  readonly command?: string;
  readonly label?: string;
  readonly verbose?: boolean;
  readonly json?: boolean;
}

/** What a job's success records. */
export interface OnceMarker {
  /** The key, or the digits of the number. */
  readonly note: string;
  /** Set for `--newer`. */
  readonly number: number | undefined;
}

export interface RunPlan {
  /** All claimed names, for use in messages. */
  readonly name: string;
  readonly wanted: RequestedResources;
  /** The file to execute. It is executed directly, not through a shell. */
  readonly file: string;
  readonly args: readonly string[];
  /** In milliseconds. 0 is a try-lock; undefined waits indefinitely. */
  readonly waitMs: number | undefined;
  readonly notAcquiredCodes: NotAcquiredCodes;
  readonly onLost: EndSignal;
  /** Signals ignored by this process, the command and all its descendants. */
  readonly ignored: readonly ForwardedName[];
  readonly graceMs: number;
  readonly maxHoldMs: number | undefined;
  readonly minHoldMs: number | undefined;
  readonly metadata: Readonly<Record<string, string>> | undefined;
  readonly once: OnceMarker | undefined;
  readonly overdueAfterMs: number | undefined;
  /** Added from `scheduleOf`, which reads the clock. */
  readonly schedule?: AttemptPlan["schedule"];
  readonly keepsStderr: boolean;
  readonly leftovers: LeftoverPolicy;
  /** Who gets the signals that the run receives. A lost lock always signals all processes. */
  readonly forwardTo: "all" | "command";
  readonly isElection: boolean;
}

/** The exit codes used instead of 75 if the claim is not acquired. */
export interface NotAcquiredCodes {
  /** Another client holds the lock or the permits. */
  readonly held: number;
  /** The claim was not acquired for another reason, such as a deadlock. */
  readonly other: number;
}

const defaultGraceMs = 5000;

/**
 * Builds the plan, or throws a usage error. Needs the full `argv`, because the parsed operands do not show
 * where `--` was.
 */
export function planRun(options: RunOptions, operands: readonly string[], argv: readonly string[]): RunPlan {
  const { nonblock, wait, ifHeld } = options;
  checkTarget(options);
  if (ifHeld !== undefined && wait !== undefined) {
    throw usageError("--if-held does not wait and cannot be combined with --wait");
  }
  if (ifHeld === "skip" && options.conflictExitCode !== undefined) {
    throw usageError("--if-held skip always exits with 0 and cannot be combined with -E");
  }
  if (options.maxHold === 0) throw usageError("--max-hold must be greater than 0");
  if (options.keepStderr === true && (options.schedule ?? options.overdueAfter) === undefined)
    throw usageError("--keep-stderr stores output in a job's record: add --schedule or --overdue-after");
  const { onLost = "TERM", ignore: ignored = [] } = options;
  if (ignored.some((signal) => signal === onLost)) {
    throw usageError(
      `--ignore ${onLost} conflicts with the signal sent when the lock is lost: choose another with --on-lost`,
    );
  }
  const { name, file, args } = commandOf(options, operands, argv);
  const isTry = nonblock === true || ifHeld !== undefined;
  const other = options.conflictExitCode ?? exitCodes.notAcquired;
  const wanted = wantedOf(name, options);
  return {
    name: wantedName(wanted),
    wanted,
    file,
    args,
    waitMs: isTry ? 0 : wait,
    notAcquiredCodes: { held: ifHeld === "skip" ? exitCodes.ok : other, other },
    onLost,
    ignored,
    graceMs: options.grace ?? defaultGraceMs,
    maxHoldMs: options.maxHold,
    minHoldMs: options.atLeast === 0 ? undefined : options.atLeast,
    metadata: options.value === undefined ? undefined : { value: options.value },
    once: onceOf(options),
    overdueAfterMs: overdueAfterOf(options),
    keepsStderr: options.keepStderr === true,
    leftovers: options.leftovers ?? "wait",
    forwardTo: options.forwardTo ?? "all",
    isElection: options.isElection === true,
  };
}

function overdueAfterOf(options: RunOptions): number | undefined {
  const { overdueAfter, shared, permits, slots, also = [], alsoShared = [], alsoPermits = [] } = options;
  if (overdueAfter === undefined) return undefined;
  if (overdueAfter < overdueAfterMsMin || overdueAfter > overdueAfterMsMax)
    throw usageError("--overdue-after must be between 1s and 400d");
  if (
    shared === true ||
    (permits ?? slots) !== undefined ||
    also.length + alsoShared.length + alsoPermits.length > 0
  )
    throw usageError("--overdue-after monitors one exclusive lock: remove -s, --permits, --slots and --also");
  return overdueAfter;
}

/** Matches the default of the `metadataBytes` setting. */
const noteBytesMax = 4_096;

function onceOf(options: RunOptions): OnceMarker | undefined {
  const { once, newer, shared, permits, slots } = options;
  if (once === undefined && newer === undefined) return undefined;
  const flag = once === undefined ? "--newer" : "--once";
  if (once !== undefined && newer !== undefined)
    throw usageError("--once and --newer are mutually exclusive: --newer already runs each number only once");
  if (shared === true || (permits ?? slots) !== undefined)
    throw usageError(`${flag} requires an exclusive lock: remove -s, --permits or --slots`);
  if (newer !== undefined) return { note: String(newer), number: newer };
  if (once === "")
    throw usageError('--once needs a key that distinguishes this run from the next, such as "$(date +%F)"');
  if (utf8Length(once ?? "") > noteBytesMax) throw usageError(`--once must be at most ${noteBytesMax} bytes`);
  if (/\$[({]|`/.test(once ?? ""))
    throw usageError(
      `the key ${shellQuote(formatNoteLine(once ?? ""))} is an unexpanded substitution, so it would never change: let a shell expand it, as in "$(date +%F)"`,
    );
  return { note: noteOf(once ?? "", "--once"), number: undefined };
}

/**
 * Splits the operands into the lock name and the command. The command starts only after `--`, because flags
 * may appear before and after the name.
 */
function commandOf(
  { command }: RunOptions,
  operands: readonly string[],
  argv: readonly string[],
): { readonly name: string; readonly file: string; readonly args: readonly string[] } {
  const dashes = argv.indexOf("--");
  const words = dashes < 0 ? [] : argv.slice(dashes + 1);
  const before = operands.slice(0, operands.length - words.length);
  if (before.length === 0) {
    throw usageError(`missing lock name: holdfast run NAME -- ${words.join(" ")}`);
  }
  const name = lockNameOf(before[0]);
  const [, first] = before;
  if (first !== undefined) {
    if (dashes >= 0)
      throw usageError(
        `expected one name before --, got ${before.length}: ${before.map(shellQuote).join(" and ")}`,
      );
    const [mark, what] = /\s/.test(first) ? ["-c", "a shell command line"] : ["--", "the command"];
    // Without `--`, the command's flags were parsed as flags of `run`, so recover them from the original
    // command line.
    const at = argv.indexOf(first, argv.indexOf(name, 1) + 1);
    const line = [...argv.slice(0, at), mark, ...argv.slice(at)].map(shellWord).join(" ");
    throw usageError(`put ${mark} before ${what}: holdfast ${line}`);
  }
  if (command !== undefined) {
    if (words.length > 0) throw usageError("-c cannot be combined with a command after --");
    return { name, file: "/bin/sh", args: ["-c", command] };
  }
  const [file, ...args] = words;
  if (file === undefined) {
    throw usageError(`missing command: holdfast run ${name} -- COMMAND, or -c 'SHELL COMMAND'`);
  }
  return { name, file, args };
}

function shellWord(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : shellQuote(word);
}

/**
 * Returns the time allowed between the signal and KILL, capped at the lock-delay. After the client-side lease
 * deadline, only the lock-delay keeps other clients out.
 */
export function clipGrace(graceMs: number, lockDelayMs: number): number {
  return Math.min(graceMs, lockDelayMs);
}

/** Returns the time at which to kill the group after the lock is lost, on the session's clock. */
export function killAtMs(
  status: ClaimStatus & { readonly kind: "over" },
  times: { readonly nowMs: number; readonly graceMs: number; readonly lockDelayMs: number },
): number {
  const { over, knownUntilMs } = status;
  const { nowMs, graceMs, lockDelayMs } = times;
  switch (over.kind) {
    case "lapsed":
      // Measured from the deadline, not from when the lapse was detected. If the host was suspended, the
      // lock-delay may already have expired too.
      return knownUntilMs + clipGrace(graceMs, lockDelayMs);
    case "claim-ended":
    case "session-ended":
      // The cluster blocks other clients only until the lease deadline that applied before this client
      // learned that the hold had ended (hand-back, Guarantees §4).
      return Math.min(nowMs + graceMs, knownUntilMs);
    default:
      return unreachable(over);
  }
}

/**
 * Returns when to signal and when to kill a group, given that its maximum hold time ends at `untilMs`. The
 * signal precedes KILL by `graceMs` or by half the maximum hold time, whichever is shorter. KILL does not
 * take effect instantly, so it is sent slightly early.
 */
export function maxHoldTimes(options: {
  readonly untilMs: number;
  readonly maxHoldMs: number;
  readonly graceMs: number;
}): { readonly signalAtMs: number; readonly killAtMs: number } {
  const { untilMs, maxHoldMs, graceMs } = options;
  const killAt = untilMs - Math.min(500, maxHoldMs / 10);
  return { signalAtMs: killAt - Math.min(graceMs, maxHoldMs / 2), killAtMs: killAt };
}

/** Returns the exit code as a shell reports it: the command's own, or 128 + n if signal n killed it. */
export function childExitCode(ended: {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}): number {
  return ended.signal === null ? (ended.code ?? exitCodes.fault) : signalExitCode(ended.signal);
}

/**
 * Returns the exit code for a command that cannot be executed: 127 if it does not exist, and 126 otherwise.
 */
export function spawnExitCode(code: string | undefined): number {
  return code === "ENOENT" || code === "ENOTDIR" ? exitCodes.notFound : exitCodes.notExecutable;
}

const defaultCodes: NotAcquiredCodes = { held: exitCodes.notAcquired, other: exitCodes.notAcquired };

/** Error codes for requests that will keep failing unless the request is changed. */
const invalidRequestCodes: ReadonlySet<string> = new Set([
  "capacity-conflict",
  "exceeds-capacity",
  "kind-mismatch",
  "not-found",
]);

/** Rejections caused by another client that holds or is waiting for the lock or permits. */
const heldByOthers: ReadonlySet<string> = new Set(["locked", "wait-timeout", "refused", "superseded"]);

/**
 * Returns the exit code for a failure that occurred before the command ran. -E overrides only exit code 75.
 * Never returns 1, which would be indistinguishable from the command itself exiting with 1.
 */
export function exitCodeBeforeStart(
  { exitCode, code }: CliFailure,
  codes: NotAcquiredCodes = defaultCodes,
): number {
  // The session or claim ended before the command started, so nothing relied on it.
  if (code === "session-expired" || code === "claim-lost") return exitCodes.notAcquired;
  if (exitCode === exitCodes.notAcquired) return heldByOthers.has(code) ? codes.held : codes.other;
  if (invalidRequestCodes.has(code)) return exitCodes.usage;
  if (code === "already-waiting") return codes.other;
  // These failures are temporary: an operator can raise the quota, or finish upgrading the members.
  if (code === "quota" || code === "config-conflict") return exitCodes.unavailable;
  return exitCode === exitCodes.failed ? exitCodes.fault : exitCode;
}
