/**
 * `holdfast doctor` and `log dump`: inspect the data directory of a stopped node, showing its contents, what
 * would happen on startup, and its log entries.
 */

import { once } from "node:events";
import { errorMessageOf } from "../../base/error-message.ts";
import { printable } from "../../base/printable.ts";
import type { Invocation } from "../declare.ts";
import type { DumpLine } from "../doctor/dump.ts";
import type { Examination } from "../doctor/examine.ts";
import type { DoctorReport, EntryPosition, SnapshotReport } from "../doctor/report.ts";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";
import { pathOf } from "../operands.ts";
import { jsonOf, paint, properties } from "../output.ts";

/** Examines copies of the directory's files, and removes the copies once `inspect` settles. */
async function withExamination<Result>(
  operand: string | undefined,
  inspect: (examination: Examination) => Promise<Result>,
): Promise<Result> {
  const path = pathOf(operand, "data directory");
  const [{ createTempDirectory }, { examineDirectory }] = await Promise.all([
    import("../doctor/copy.ts"),
    import("../doctor/examine.ts"),
  ]);
  const tempDir = createTempDirectory();
  try {
    return await inspect(await examineDirectory(path, tempDir.path));
  } finally {
    tempDir.remove();
  }
}

export function doctor({ operands, output }: Invocation): Promise<number> {
  return withExamination(operands[0], async ({ report }) => {
    output.line(report, formatReport(report));
    return report.verdict.exitCode;
  });
}

/** Formats the report: the verdict first, then the details of each component. */
function formatReport(report: DoctorReport): string {
  const { verdict, warnings, refused, unfinished } = report;
  const [first = "", ...more] = verdict.text.split("\n");
  const isFine = verdict.exitCode === 0;
  return [
    `${paint(isFine ? "green" : "red", `${verdict.kind}:`)} ${printable(first)}`,
    ...more.map(printable),
    ...warnings.map((warning) => `${paint("yellow", "warning:")} ${printable(warning)}`),
    ...(refused === undefined ? [] : refusedLines(refused)),
    ...section("identity", identityLines(report)),
    ...section("anchor", anchorLines(report)),
    ...section("store", storeLines(report)),
    ...section("snapshots", snapshotLines(report.snapshots)),
    ...unfinished.map(({ file, bytes }) => `  ${printable(file)}  ${bytes} bytes, unfinished`),
  ].join("\n");
}

function section(name: string, body: string): readonly string[] {
  return ["", paint("bold", name), ...body.split("\n").map((line) => `  ${line}`)];
}

function refusedLines({ text, without }: NonNullable<DoctorReport["refused"]>): readonly string[] {
  const now =
    without.exitCode === 0
      ? "The problem is no longer detectable, but it may still exist: the node may have erased the evidence when it detected the problem at startup."
      : `The problem is still present: ${printable(without.text.split("\n")[0] ?? "")}`;
  return ["", paint("bold", "REFUSED"), `  ${printable(text)}`, `  ${now}`];
}

function identityLines({ identity }: DoctorReport): string {
  if (identity === undefined) return "missing";
  if (!identity.readable) return printable(identity.why);
  const {
    clusterName: cluster,
    name: node,
    incarnation,
    state,
    clusterId,
    founders: initialMembers,
  } = identity;
  const members = Object.entries(initialMembers ?? {}).map(([name, one]) => `${name}@${one}`);
  return properties({
    cluster,
    node,
    incarnation,
    state,
    "cluster id": clusterId,
    "initial members": initialMembers && members.join(" "),
  });
}

function anchorLines({ anchor }: DoctorReport): string {
  if (anchor === undefined) return "missing";
  if (!anchor.readable) return printable(anchor.why);
  const slots = anchor.slots.map((slot) => (slot.readable ? `step ${slot.step}` : slot.why));
  const { step, term, vote = "none" } = anchor;
  return properties({ step, term, vote, slots: slots.join("; ") });
}

function storeLines({ store }: DoctorReport): string {
  if (store === undefined) return "missing";
  if (!store.readable) return printable(store.why);
  const { step, term, vote = "none", boundary, first, last, snapshot, torn, complaints, faults } = store;
  return properties({
    step,
    term,
    vote: step === undefined ? undefined : vote,
    boundary: formatPosition(boundary),
    snapshot: snapshot && formatPosition(snapshot),
    first: first && formatPosition(first),
    last: last && formatPosition(last),
    entries: `${store.entries}, ${store.logBytes} bytes; ${store.fileBytes} bytes in files`,
    torn: torn.map((name) => `${name} ends in a partial write, as expected after a crash`),
    complaint: complaints,
    fault: faults,
  });
}

function formatPosition({ index, term }: EntryPosition): string {
  return index === 0 ? "none (nothing compacted)" : `entry ${index} of term ${term}`;
}

function snapshotLines(snapshots: readonly SnapshotReport[]): string {
  if (snapshots.length === 0) return "none";
  return snapshots.flatMap((one) => [snapshotLine(one), ...snapshotDetails(one)]).join("\n");
}

function snapshotLine({ file, bytes, whole, why, place }: SnapshotReport): string {
  const state = whole ? "intact" : `unusable: ${printable(why ?? "")}`;
  return `${file}  ${bytes} bytes, ${state}${place === undefined ? "" : `; ${snapshotRoles[place]}`}`;
}

const snapshotRoles = {
  newest: "the latest snapshot recorded in the log",
  older: "an older snapshot, kept as a fallback",
  unknown: "not recorded in the log; removed on the next start",
} as const satisfies Record<NonNullable<SnapshotReport["place"]>, string>;

function snapshotDetails(snapshot: SnapshotReport): readonly string[] {
  const { term, time, voters, outgoing, wished, stateHash } = snapshot;
  const lines = properties({
    term,
    time: time === undefined ? undefined : `${time} ms of cluster time`,
    voters: voters?.join(" "),
    "outgoing voters": outgoing?.join(" "),
    "target voters": wished?.join(" "),
    "state hash": stateHash,
  });
  return lines === "" ? [] : lines.split("\n").map((line) => `  ${line}`);
}

export interface LogDumpOptions {
  readonly from?: number;
  readonly to?: number;
}

/** Prints the log entries of a stopped node as NDJSON, regardless of the output format. */
export async function logDump({ operands, options }: Invocation<LogDumpOptions>): Promise<void> {
  const { from = 0, to = Number.MAX_SAFE_INTEGER } = options;
  if (from > to) throw usageError(`--from (${from}) must not be greater than --to (${to})`);
  await withExamination(operands[0], async ({ storeCopy, report }) => {
    const { dumpLog, emptyHead } = await import("../doctor/dump.ts");
    const none = report.verdict.kind === "new" ? [emptyHead] : [];
    const { isClosed, fault: failure } = await print(
      storeCopy === undefined ? none : dumpLog(storeCopy, { from, to }),
    );
    if (isClosed) return;
    const { kind, exitCode, text } = report.verdict;
    if (exitCode !== exitCodes.ok) throw new CliError({ exitCode, code: kind, detail: text });
    if (failure === undefined) return;
    throw new CliError({ exitCode: exitCodes.fault, code: "undecodable", detail: failure });
  });
}

/**
 * Prints to stdout with backpressure. `isClosed` means that the reading process closed the pipe, which is not
 * an error (see `main.ts`).
 */
async function print(
  lines: Iterable<DumpLine> | AsyncIterable<DumpLine>,
): Promise<{ readonly isClosed: boolean; readonly fault: string | undefined }> {
  const { stdout } = process;
  const closed = new AbortController();
  const { signal } = closed;
  const close = (): void => closed.abort();
  stdout.once("error", close).once("close", close);
  let undecodable = 0;
  let failure: string | undefined;
  try {
    for await (const line of lines) {
      if ("undecodable" in line) undecodable++;
      if (!stdout.write(`${jsonOf(line)}\n`)) await once(stdout, "drain", { signal }).catch(() => undefined);
      if (signal.aborted) break;
    }
    if (undecodable > 0) failure = `${undecodable} of the entries cannot be decoded`;
  } catch (error) {
    failure = errorMessageOf(error);
  }
  return { isClosed: signal.aborted, fault: failure };
}
