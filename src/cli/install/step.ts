/**
 * An installation is planned first, and then performed. Planning only reads: it compares the host with the
 * target state, and returns a step for each difference. That makes a dry run exact and a second run a no-op,
 * and a plan that is rejected leaves the host untouched.
 */
import { CliError, exitCodes } from "../exit-codes.ts";

export interface Step {
  /** In the imperative, such as "create user holdfast". */
  readonly text: string;
  run(): void | Promise<void>;
}

/** The error for a host or cluster whose state rules out the plan. */
export function rejection(
  problem: string,
  remedy: string,
  exitCode: number = exitCodes.configuration,
): CliError {
  return new CliError({
    exitCode,
    code: "cannot-install",
    detail: `${problem}; nothing was changed\n${remedy}`,
  });
}
