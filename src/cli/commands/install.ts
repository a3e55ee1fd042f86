/**
 * `holdfast install`: brings this host to the state in which it runs one node under systemd. The same command
 * installs, joins, upgrades, rolls back, reconfigures and restores. `../install/step.ts` explains how.
 */
import { readFileSync } from "node:fs";
import { restoreWaitMsOf } from "../../base/identity.ts";
import { readIdentity } from "../../server/storage/identity.ts";
import { formatRestoreWarnings, type RestoreOptions, readRestorable } from "../backup/restorable.ts";
import { formatRestoreEffects, previewRestore } from "../backup/restore-effects.ts";
import type { Invocation } from "../declare.ts";
import { exitCodes } from "../exit-codes.ts";
import { checkArchive, planProgram, planUnit } from "../install/archive.ts";
import { planBackups } from "../install/backup-timer.ts";
import { planCertificates } from "../install/certificates.ts";
import { type DataOrigin, planData } from "../install/data.ts";
import { configPath, dataPathOf, nodeUnitFile, nodeUnitOf, stateDirectory } from "../install/layout.ts";
import { probeAll, probeSettled } from "../install/probe.ts";
import { planRollback } from "../install/rollback.ts";
import { planService, type ServiceOptions } from "../install/service.ts";
import { perform, rejection, type Step } from "../install/step.ts";
import { checkHost, isActive, planFile, planUser } from "../install/system.ts";
import { findTarget, type Target } from "../install/target.ts";
import { age } from "../messages.ts";
import type { Output } from "../output.ts";
import { formatJoinHint } from "./server.ts";

export interface InstallOptions extends ServiceOptions, RestoreOptions {
  readonly config?: string;
  readonly id?: string;
  readonly join?: boolean;
  readonly restore?: string;
  readonly rollback?: boolean;
  readonly backups?: string | true;
  readonly dryRun?: boolean;
}

export async function install({ options, output }: Invocation<InstallOptions>): Promise<void> {
  checkArchive();
  checkHost();
  const target = findTarget(options, output);
  const { id } = target.self;
  const steps = await plan(target, await originOf(options, output), options, output).catch(rejectUnreadable);
  const descriptions = steps.map(({ text }) => text);
  const unchanged = "This host is up to date; nothing was changed.";
  if (options.dryRun === true) {
    const text = steps.length === 0 ? unchanged : descriptions.map((one) => `would ${one}`).join("\n");
    return output.line({ id, dryRun: true, steps: descriptions }, text);
  }
  // Under a stricter umask, the service user could not read the program or the cluster file.
  process.umask(0o022);
  for (const step of steps) await perform(step, output);
  const { state, text } = await describeNode(target);
  output.line(
    { id, dryRun: false, steps: descriptions, state },
    steps.length === 0 ? `${unchanged}\n${text}` : text,
  );
}

async function originOf(options: InstallOptions, output: Output): Promise<DataOrigin> {
  const { join, restore } = options;
  if (restore === undefined) return { kind: join === true ? "join" : "bootstrap" };
  const restorable = await readRestorable(restore, options);
  const warnings = formatRestoreWarnings(restorable, options);
  const effects = previewRestore(restorable.backup.loaded.state, Date.now());
  output.note("warning", [warnings, ...formatRestoreEffects(effects)].join("\n"), { ...effects });
  return { kind: "restore", path: restore, ...restorable.seed };
}

async function plan(
  target: Target,
  origin: DataOrigin,
  options: InstallOptions,
  output: Output,
): Promise<readonly Step[]> {
  const { config, configSource, self } = target;
  if (options.rollback === true) return planRollback(target, await probeAll(config.members), options);
  const certificates = await planCertificates(target, output);
  const program = planProgram();
  const health = await probeAll(config.members);
  const established = [...health].flatMap(([id, state]) =>
    id !== self.id && (state === "ready" || state === "unready") ? [id] : [],
  );
  const needRestart = [
    ...planUser(stateDirectory),
    ...program,
    ...planFile(configPath, readFileSync(configSource)),
    ...planUnit(nodeUnitFile),
    ...planData(target, origin, { isActive: isActive(nodeUnitOf(self.id)), established }),
  ];
  return [
    ...planService(target, { needRestart, needReload: certificates }, health, options),
    ...planBackups(target, options.backups),
  ];
}

function rejectUnreadable(error: NodeJS.ErrnoException): never {
  if (error.syscall === undefined) throw error;
  const remedy = "Check the paths on the command line, and the files that the error names.";
  throw rejection(`cannot inspect this host: ${error.message}`, remedy, exitCodes.cannotCreate);
}

/** Reports the node's state, and the operator's next step. */
async function describeNode({
  config,
  self,
}: Target): Promise<{ readonly state: string; readonly text: string }> {
  const { id } = self;
  const health = await probeSettled(self);
  if (health === "ready") return { state: health, text: `${id} is ready.` };
  const identity = readIdentity(dataPathOf(id));
  const stored = identity?.state;
  if (stored === "joining") return { state: stored, text: `${id} is running. ${formatJoinHint(id)}` };
  const others = config.members.flatMap((member) => (member.id === id ? [] : [member.id]));
  const check = "`holdfast cluster status`";
  const waitMs = identity === undefined ? 0 : restoreWaitMsOf(identity);
  if (waitMs > 0) {
    const text = `${id} is running. The cluster bootstraps ${age(waitMs)} after all members have started. Then check ${check}.`;
    return { state: "bootstrapping", text };
  }
  if (stored !== "new" || others.length === 0)
    return { state: "unready", text: `${id} is running, but is not ready yet. Check ${check}.` };
  const text = `${id} is running. The cluster bootstraps once ${others.join(", ")} are installed the same way. Then check ${check}.`;
  return { state: "bootstrapping", text };
}
