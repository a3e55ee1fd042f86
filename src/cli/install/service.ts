/** Starts, restarts or reloads the node's unit, and waits for the result. Never restarts at the quorum's cost. */
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { formatAddress } from "../../base/host-port.ts";
import { restoreWaitMsOf } from "../../base/identity.ts";
import { sleep } from "../../clients/typescript/transport/index.ts";
import { type ProbedState, probe } from "../../server/readiness-probe.ts";
import { readIdentity } from "../../server/storage/identity.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import { configDirectory, dataPathOf, nodeUnitOf } from "./layout.ts";
import { probeIntervalMs } from "./probe.ts";
import { rejection, type Step } from "./step.ts";
import { isActive, isSuccessful, restartUnit, runCommand, systemctlStep } from "./system.ts";
import type { Target } from "./target.ts";

export interface ServiceOptions {
  readonly force?: boolean;
  /** In milliseconds. */
  readonly within: number;
}

export interface ServiceChanges {
  /** Steps that take effect only when the node starts. */
  readonly needRestart: readonly Step[];
  readonly needReload: readonly Step[];
}

/** Returns the changes, followed by the steps that put them into effect. `health` has every member's. */
export function planService(
  target: Target,
  { needRestart, needReload }: ServiceChanges,
  health: ReadonlyMap<string, ProbedState>,
  options: ServiceOptions,
): readonly Step[] {
  const { id } = target.self;
  const unit = nodeUnitOf(id);
  const enable = isSuccessful("systemctl", "is-enabled", unit) ? [] : [systemctlStep("enable", unit)];
  const isRunning = isActive(unit);
  if (!isRunning && health.get(id) !== "down")
    throw rejection(
      `${id} is running, but not as the unit ${unit}`,
      "Check with `holdfast cluster status` that the other members form a quorum without it. Then stop that process.",
    );
  // The marker outlives an interrupted run. Without it, the next run would find all files up to date, and
  // leave the old process running.
  const marker = `${configDirectory}/${id}.restart-pending`;
  if (isRunning && needRestart.length === 0 && !existsSync(marker))
    return [...needReload, ...enable, ...(needReload.length === 0 ? [] : [systemctlStep("reload", unit)])];
  if (isRunning && options.force !== true) checkQuorum(id, health);
  const start = async (): Promise<void> => {
    await restartNode(target, health, options.within);
    rmSync(marker, { force: true });
  };
  return [
    ...needRestart.map((step) => withMarker(step, marker)),
    ...needReload,
    ...enable,
    { text: `${isRunning ? "restart" : "start"} ${unit}`, run: start },
  ];
}

function withMarker({ text, run }: Step, marker: string): Step {
  return {
    text,
    run: () => {
      mkdirSync(configDirectory, { recursive: true, mode: 0o755 });
      writeFileSync(marker, "");
      return run();
    },
  };
}

/**
 * Allows the restart if no member is ready, because there is no quorum to protect. Also allows it if all other
 * members are ready, because a cluster of one or two has no better moment.
 */
export function checkQuorum(self: string, health: ReadonlyMap<string, ProbedState>): void {
  if (![...health.values()].includes("ready")) return;
  const others = [...health.keys()].filter((id) => id !== self);
  const unready = others.filter((id) => health.get(id) !== "ready");
  if (unready.length === 0 || others.length - unready.length > health.size / 2) return;
  throw rejection(
    `restarting ${self} would interrupt the quorum (not ready: ${unready.join(", ")})`,
    "Repair or replace those members first. If the cluster file is outdated, pass the current one with --config. To restart anyway, pass --force.",
    exitCodes.unavailable,
  );
}

/** Returns false if the node may have to wait for an operator, to admit it or to start other hosts, or after a restore. */
function canBecomeReady(self: string, before: ReadonlyMap<string, ProbedState>): boolean {
  if (before.get(self) === "ready") return true;
  const identity = readIdentity(dataPathOf(self));
  if (identity !== undefined && (identity.state === "joining" || restoreWaitMsOf(identity) > 0)) return false;
  return [...before].every(([id, health]) => id === self || health !== "down");
}

/** `before` has every member's health before the restart. */
export async function restartNode(
  { self }: Target,
  before: ReadonlyMap<string, ProbedState>,
  withinMs: number,
): Promise<void> {
  const unit = nodeUnitOf(self.id);
  const deadlineMs = performance.now() + withinMs;
  const failure = (problem: string): CliError => {
    const detail = `${unit} ${problem}\nRead its log with \`journalctl -u ${unit}\`. Fix this host before you continue with another.`;
    return new CliError({ exitCode: exitCodes.unavailable, code: "not-started", detail });
  };
  runCommand("systemctl", "daemon-reload");
  const result = restartUnit(unit, withinMs);
  if (result !== "started")
    throw failure(result === "late" ? "is still starting (--within)" : "exited during startup");
  const mustBeReady = canBecomeReady(self.id, before);
  for (;;) {
    const health = await probe(self);
    if (!isActive(unit)) throw failure("exited during startup");
    if (mustBeReady ? health === "ready" : health !== "down") return;
    if (performance.now() > deadlineMs)
      throw failure(
        `${health === "down" ? `does not respond at ${formatAddress(self.http)}` : "is not ready"} (--within)`,
      );
    await sleep(probeIntervalMs);
  }
}
