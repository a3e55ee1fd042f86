/** The list of history checkers and the names of their rules. */

import {
  canceledHoldRule,
  checkExactlyOnce,
  oneEndRule,
  oneFenceRule,
  sameClaimRule,
} from "./exactly-once.ts";
import { checkExpiry, earlyRule, lateRule } from "./expiry.ts";
import { checkFenced, fencedRule, lostUpdateRule } from "./fenced.ts";
import { checkFifo, fifoRule } from "./fifo.ts";
import type { Checker, Finding, History } from "./history.ts";
import { checkLeaseValidity, leaseValidityRule } from "./lease-validity.ts";
import { budgetRule, checkLinearizability, linearizabilityRule } from "./linearizability.ts";
import { checkNotes, noteRule } from "./notes.ts";
import { checkOnce, numberRule, rerunRule, skipRule } from "./once.ts";
import { checkPermits, overReleaseRule, permitsRule } from "./permits.ts";
import { splitMultiLockClaims } from "./split-claims.ts";
import { causeRule, checkTruth, codeRule, delayRule, goneRule, lostRule } from "./truth.ts";
import { checkUnattended, unattendedRule } from "./unattended.ts";
import {
  checkWitness,
  claimRule,
  deadSessionRule,
  exclusionRule,
  fenceRule,
  orderRule,
  readRule,
  rejectionRule,
} from "./witness.ts";

export interface NamedChecker {
  readonly name: string;
  readonly check: Checker;
  /** The names of the rules that this checker can report as violated. */
  readonly rules: readonly string[];
}

export const checkers: readonly NamedChecker[] = [
  {
    name: "witness",
    check: checkWitness,
    rules: [orderRule, exclusionRule, fenceRule, deadSessionRule, readRule, rejectionRule, claimRule],
  },
  { name: "linearizability", check: checkLinearizability, rules: [linearizabilityRule, budgetRule] },
  { name: "lease-validity", check: checkLeaseValidity, rules: [leaseValidityRule] },
  { name: "fenced", check: checkFenced, rules: [fencedRule, lostUpdateRule] },
  { name: "notes", check: checkNotes, rules: [noteRule] },
  { name: "once", check: checkOnce, rules: [rerunRule, numberRule, skipRule] },
  { name: "fifo", check: checkFifo, rules: [fifoRule] },
  { name: "permits", check: checkPermits, rules: [permitsRule, overReleaseRule] },
  {
    name: "exactly-once",
    check: checkExactlyOnce,
    rules: [sameClaimRule, oneEndRule, oneFenceRule, canceledHoldRule],
  },
  { name: "expiry", check: checkExpiry, rules: [earlyRule, lateRule] },
  { name: "unattended", check: checkUnattended, rules: [unattendedRule] },
  { name: "truth", check: checkTruth, rules: [goneRule, causeRule, lostRule, codeRule, delayRule] },
];

/** Runs the checkers lazily, one per iteration. */
export function* checkEach(
  history: History,
): Generator<{ readonly name: string; readonly findings: readonly Finding[] }> {
  const splitHistory = splitMultiLockClaims(history);
  for (const { name, check } of checkers) yield { name, findings: check(splitHistory) };
}

/** Returns all rule violations in the history, in checker order. */
export function checkHistory(history: History): readonly Finding[] {
  return [...checkEach(history)].flatMap(({ findings }) => findings);
}
