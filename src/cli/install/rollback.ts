/**
 * Returns a node to the program that it ran before the last upgrade. The units work with earlier releases, so
 * they stay. If the earlier program does not start, for example because it cannot read the data any more, the
 * node returns to the current one.
 */
import { existsSync, readlinkSync, rmSync } from "node:fs";
import { errorMessageOf } from "../../base/error-message.ts";
import type { ProbedState } from "../../server/readiness-probe.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import { planBackupProgram } from "./backup-timer.ts";
import { commandPath, nodeUnitOf, previousCommandPath } from "./layout.ts";
import { checkQuorum, restartNode, type ServiceOptions } from "./service.ts";
import { rejection, type Step } from "./step.ts";
import { isActive, replaceLink } from "./system.ts";
import type { Target } from "./target.ts";

export function planRollback(
  target: Target,
  health: ReadonlyMap<string, ProbedState>,
  options: ServiceOptions,
): readonly Step[] {
  if (!existsSync(previousCommandPath))
    throw rejection(
      "this host has no earlier release to return to",
      "Unpack that release's archive, and run its `bin/holdfast install`.",
    );
  const [current, previous] = [readlinkSync(commandPath), readlinkSync(previousCommandPath)];
  if (current === previous)
    throw rejection(
      "an upgrade or a rollback was interrupted",
      "Run `bin/holdfast install` from the newer release, and then roll back.",
    );
  const unit = nodeUnitOf(target.self.id);
  if (isActive(unit) && options.force !== true) checkQuorum(target.self.id, health);
  const switchTo = (launcher: string): Promise<void> => {
    replaceLink(commandPath, launcher);
    return restartNode(target, health, options.within);
  };
  const run = async (): Promise<void> => {
    await switchTo(previous).catch(async (error: unknown) => {
      await switchTo(current);
      const [problem] = errorMessageOf(error).split("\n");
      const detail = `with ${previous}, ${problem}, so it runs ${current} again\nRead its log with \`journalctl -u ${unit}\`. A rollback is possible only until all members have been upgraded.`;
      throw new CliError({ exitCode: exitCodes.configuration, code: "not-rolled-back", detail }, error);
    });
    rmSync(previousCommandPath);
  };
  return [
    ...planBackupProgram(current),
    { text: `link ${commandPath} to ${previous}, and restart ${unit}`, run },
  ];
}
