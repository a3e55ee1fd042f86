/**
 * Checks run-once jobs (docs/reference/jobs.md, "Run a job once"). A job with a recorded key never runs again.
 * The recorded number never decreases. A job is skipped only if it has already succeeded. A job may run again
 * if its caller received no confirmation. The checker assumes that each lock is used either for keys or for
 * numbers. It also assumes that a lock's keys never exceed its storage limit.
 */

import type { Checker, Finding, JobCall } from "./history.ts";
import { groupBy } from "./history-index.ts";

export const rerunRule = "once-rerun";
export const numberRule = "once-number-fell";
export const skipRule = "once-wrong-skip";

/** Proof that the lock has recorded `value`. It constrains every call that starts after `at`. */
interface Proof {
  readonly call: JobCall;
  readonly value: string | number;
  readonly at: number;
}

export const checkOnce: Checker = ({ jobs = [] }) =>
  [...groupBy(jobs, ({ name }) => name).values()].flatMap((calls) => {
    const proofs = calls.flatMap(proofOf);
    return calls.flatMap((call) => [...checkOrder(call, proofs), ...checkSkip(call, calls)]);
  });

function proofOf(call: JobCall): readonly Proof[] {
  const { key, workAt, end } = call;
  // No other work may start between a confirmed call's note check and the recording of its result. The call
  // held the lock exclusively throughout that interval.
  if (end?.kind === "recorded" && workAt !== undefined) return [{ call, value: key, at: workAt }];
  if (end?.kind === "skipped") return [{ call, value: skippedFor(key, end.note), at: end.at }];
  return [];
}

/** Returns the key or number of the successful job that caused a call to be skipped. */
function skippedFor(key: JobCall["key"], note: string): JobCall["key"] {
  return typeof key === "string" ? key : Number(note);
}

function checkOrder(call: JobCall, proofs: readonly Proof[]): readonly Finding[] {
  const broken = proofs.find((proof) => proof.call !== call && contradicts(call, proof));
  if (broken === undefined) return [];
  const did = call.end?.kind === "skipped" ? `found ${call.end.note}` : `ran at ${call.workAt}`;
  const detail = `${describe(call)} ${did}, but ${describe(broken.call)} had ${broken.value} as recorded from ${broken.at}`;
  return [{ rule: typeof call.key === "string" ? rerunRule : numberRule, detail, operations: [] }];
}

function contradicts({ key, calledAt, workAt, end }: JobCall, { value, at }: Proof): boolean {
  if (workAt !== undefined) return workAt > at && covers(value, key);
  if (end?.kind !== "skipped" || typeof value === "string") return false;
  return calledAt > at && Number(end.note) < value;
}

function covers(recorded: JobCall["key"], key: JobCall["key"]): boolean {
  return typeof key === "string" ? recorded === key : Number(recorded) >= key;
}

function checkSkip(call: JobCall, calls: readonly JobCall[]): readonly Finding[] {
  const { key, end } = call;
  if (end?.kind !== "skipped") return [];
  const reason = skippedFor(key, end.note);
  const hasSucceeded = calls.some(
    (other) => other.key === reason && (other.succeededAt ?? Infinity) < end.at,
  );
  if (hasSucceeded && covers(reason, key)) return [];
  const detail = `${describe(call)} was skipped with the note ${JSON.stringify(end.note)}, which no successful work justifies`;
  return [{ rule: skipRule, detail, operations: [] }];
}

function describe({ client, name, key, calledAt }: JobCall): string {
  return `${client}'s call of ${name} with ${key} at ${calledAt}`;
}
