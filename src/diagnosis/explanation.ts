/** The form of an explanation, which `holdfast why` and the status page both show. Pure. */
import { shellQuote } from "../base/shell-quote.ts";

/** All strings may contain clients' text, which the caller must render as untrusted. */
export interface Explanation {
  /** A member and a limit have no page of their own. */
  readonly kind: "job" | "lock" | "semaphore" | "cluster" | "limit";
  readonly name: string;
  /** One word, such as `overdue` or `held`. */
  readonly state: string;
  readonly level: "ok" | "warning" | "error";
  /** One sentence. */
  readonly summary: string;
  /** The cause and its context, in sentences. */
  readonly details: readonly string[];
  /** What a failed attempt has stored. */
  readonly stderr?: string | undefined;
  readonly steps: readonly NextStep[];
}

export interface NextStep {
  readonly text: string;
  readonly command?: string;
}

/** The cluster's wall time, and how to show a time to this reader. */
export interface ExplanationClock {
  readonly nowMs: number;
  readonly formatTime: (wallMs: number) => string;
}

/** Returns the name as a command's operand. The cluster trims the space that keeps it from being an option. */
export function operandOf(name: string): string {
  return /^\w[\w@%+=:,./-]*$/.test(name) ? name : shellQuote(name.replace(/^-/, " -"));
}

/** Drops the entries whose condition does not hold. */
export function those<T>(...entries: readonly (T | false | undefined)[]): readonly T[] {
  return entries.filter((entry): entry is T => entry !== false && entry !== undefined);
}
