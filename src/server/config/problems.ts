/**
 * Configuration errors and their formatting for the operator. Parsing collects all errors instead of stopping
 * at the first.
 */

import { unreachable } from "../../base/assert.ts";

/** Where a value came from. */
export type Origin =
  | { readonly kind: "default" }
  /** `line` and `column` are 1-based, and undefined if the file could not be read. */
  | {
      readonly kind: "file";
      readonly file: string;
      readonly line: number | undefined;
      readonly column: number | undefined;
    }
  | { readonly kind: "environment"; readonly name: string }
  | { readonly kind: "flag"; readonly name: string };

export interface ConfigProblem {
  readonly origin: Origin;
  /** For example `timing.tickMs` or `members[0].peer`. Empty if the problem concerns the whole file. */
  readonly path: string;
  /** Describes the problem, continuing a sentence that starts with the path. */
  readonly what: string;
  /** The suggested fix. `what` and `right` are keys in the output of `config check --json`. */
  readonly right: string;
}

/** Lists every problem in a configuration. The process exits with 78. */
export class ConfigError extends Error {
  override readonly name = "ConfigError";
  readonly exitCode = 78;
  readonly problems: readonly ConfigProblem[];

  constructor(problems: readonly ConfigProblem[]) {
    super(problems.map(formatProblem).join("\n"));
    this.problems = problems;
  }
}

/** Formats a problem as `cluster.yaml:5:9: timing.tickMs must be …: use …`. */
export function formatProblem(problem: ConfigProblem): string {
  const subject = problem.path === "" ? "" : `${problem.path} `;
  return `${formatOrigin(problem.origin)}: ${subject}${problem.what}: ${problem.right}`;
}

export function formatOrigin(origin: Origin): string {
  switch (origin.kind) {
    case "file":
      return [origin.file, origin.line, origin.column].filter((part) => part !== undefined).join(":");
    case "environment":
      return `environment ${origin.name}`;
    case "flag":
      return `flag ${origin.name}`;
    case "default":
      return "default";
    default:
      return unreachable(origin);
  }
}
