/**
 * An installation is planned first, and then performed. Planning only reads: it compares the host with the
 * target state, and returns a step for each difference. That makes a dry run exact and a second run a no-op,
 * and a plan that is rejected leaves the host untouched.
 */
import { errorMessageOf } from "../../base/error-message.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import type { Output } from "../output.ts";

export interface Step {
  /** In the imperative, such as "create user holdfast". */
  readonly text: string;
  run(): void | Promise<void>;
}

export async function perform({ text, run }: Step, output: Output): Promise<void> {
  output.note("step", text);
  try {
    await run();
  } catch (error) {
    if (error instanceof CliError) throw error;
    const detail = `could not ${text}: ${errorMessageOf(error)}\nFix the cause and run this command again: it resumes at this step.`;
    throw new CliError({ exitCode: exitCodes.cannotCreate, code: "step-failed", detail }, error);
  }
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
