/**
 * `holdfast init` and `server`: initialize a node's data directory, and run the node until it is stopped or
 * fails. `server` never creates a data directory.
 */
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { isatty } from "node:tty";
import { setFlagsFromString } from "node:v8";
import { errorMessageOf } from "../../base/error-message.ts";
import type { Logger } from "../../base/logger.ts";
import { sleep } from "../../clients/typescript/transport/index.ts";
import { loadClusterFile } from "../../server/config/cluster-file.ts";
import type { ClusterConfig } from "../../server/config/types.ts";
import { hasRoomForGarbage, limitOldGeneration, limitYoungGeneration } from "../../server/heap.ts";
import { memoryBudgetsOf } from "../../server/memory-budgets.ts";
import type { ServerFailure } from "../../server/server.ts";
import { identityFileName } from "../../server/storage/identity.ts";
import type { Invocation } from "../declare.ts";
import { asFailure, CliError, exitCodes } from "../exit-codes.ts";
import { dataPathOf, nodeUnitFile, nodeUnitOf, unitPathOf } from "../install/layout.ts";
import type { ConfigOptions } from "../options.ts";
import { aligned, type Output } from "../output.ts";
import { createStderrLog } from "../server-log.ts";
import { version } from "../version.ts";

export interface NodeCommandOptions extends ConfigOptions {
  readonly config: string;
  readonly id: string;
  readonly data: string;
  /** Applies only to `init`. */
  readonly join?: boolean;
  readonly ifNeeded?: boolean;
  /** Applies only to `server`. */
  readonly untilStdinEnds?: boolean;
  readonly pidFile?: string;
}

/**
 * Loads the cluster file. Throws ConfigError if it is invalid, or CliError (78) if it does not list the node.
 */
export function loadNodeConfig(options: NodeCommandOptions, output: Pick<Output, "note">): ClusterConfig {
  const flags = options.set ?? new Map();
  const { config, warnings } = loadClusterFile(options.config, { environment: process.env, flags });
  for (const warning of warnings) output.note("warning", `warning: ${warning}`);
  if (config.members.some(({ id }) => id === options.id)) return config;
  const known = config.members.map(({ id }) => id).join(", ");
  const detail =
    `${options.config}: ${options.id} is not a member: pass one of ${known} with --id, ` +
    `or add the node and its addresses to the file`;
  throw new CliError({ exitCode: exitCodes.configuration, code: "configuration", detail });
}

export async function init({ options, output }: Invocation<NodeCommandOptions>): Promise<void> {
  const { clusterName } = loadNodeConfig(options, output);
  const { initDataDirectory } = await import("../../server/storage/data-directory.ts");
  const { id, data, join: joins = false, ifNeeded = false } = options;
  const fields = { id, clusterName, data };
  // `server` later verifies that the directory is complete and belongs to this node.
  if (ifNeeded && existsSync(join(data, identityFileName))) {
    const { joinIfLate } = await import("../../server/storage/rejoin.ts");
    const isLate = joinIfLate(data);
    return output.line(
      { ...fields, existed: true, ...(isLate ? { joins: true } : {}) },
      isLate
        ? `The cluster already exists, so ${data} will join it instead of bootstrapping a new one. Admit the node through an existing member:\n` +
            `  holdfast cluster replace ${id}   # if the old data of ${id} is lost\n` +
            `  holdfast cluster add ${id}       # if ${id} is new`
        : `${data} is already initialized; nothing was changed.`,
    );
  }
  const { incarnation } = initDataDirectory({
    path: data,
    clusterName,
    name: id,
    joins,
    isUnattended: ifNeeded,
  });
  const then = joins ? `\n${formatJoinHint(id)}` : "";
  output.line(
    { ...fields, incarnation, joins },
    `Initialized ${data} for node ${id}. ${formatStartHint(options)}${then}`,
  );
}

/** Suggests the systemd unit if it is installed and runs this data directory. */
export function formatStartHint({ config, id, data }: NodeCommandOptions): string {
  const hasUnit = resolve(data) === dataPathOf(id) && existsSync(unitPathOf(nodeUnitFile));
  const command = hasUnit
    ? `systemctl enable --now ${nodeUnitOf(id)}`
    : `holdfast server --config ${config} --id ${id} --data ${data}`;
  return `Start it with:\n  ${command}`;
}

export function formatJoinHint(id: string): string {
  return [
    "The node waits to join. Admit it through an existing member, with one of:",
    ...aligned([
      [`  holdfast cluster add ${id}`, "# as an additional member"],
      [`  holdfast cluster replace OLD --by ${id}`, "# in place of member OLD"],
      [`  holdfast cluster replace ${id}`, `# if the old data of ${id} is lost`],
    ]),
  ].join("\n");
}

/** Timeout for a graceful shutdown. */
const closeMsMax = 10_000;

type StopCause =
  | { readonly kind: "stop"; readonly why: string }
  | { readonly kind: "failed"; readonly failure: ServerFailure };

export async function server({ options, output }: Invocation<NodeCommandOptions>): Promise<void> {
  const log = createStderrLog(output.format, options.id);
  const warnings: Pick<Output, "note"> =
    output.format === "text" ? output : { note: (_, text) => log("warn", "warning", { text }) };
  const config = loadNodeConfig(options, warnings);
  let end: (cause: StopCause) => void = () => {};
  const ended = new Promise<StopCause>((resolve) => {
    end = resolve;
  });
  const reload = async (): Promise<void> => {
    try {
      await (await starting).reload(loadNodeConfig(options, warnings));
    } catch (error) {
      const why = asFailure(error).detail.replaceAll("\n", "; ");
      log("warn", "reload-failed", { text: `configuration not reloaded: ${why}` });
    }
  };
  const { totalBytes } = memoryBudgetsOf(config.node.memoryBytes);
  limitYoungGeneration(totalBytes);
  watchForShutdown(options, end, () => void reload());
  const starting = import("../../server/server.ts").then(({ startServer }) =>
    startServer({
      config,
      id: options.id,
      dataPath: options.data,
      version: version(),
      log,
      fail: (failure) => end({ kind: "failed", failure }),
      loaded: () => limitOldGeneration({ mayRelax: hasRoomForGarbage(totalBytes) }),
    }),
  );
  // The node may fail during startup, in which case `starting` may never settle.
  const early = await Promise.race([starting.then(() => undefined), ended]);
  optimizeSooner();
  if (early === undefined && options.pidFile !== undefined) {
    const isRunning = (await Promise.race([ended, (await starting).started])) === undefined;
    if (isRunning) writePidFile(options.pidFile);
  }
  const cause = early?.kind === "failed" ? early : await starting.then(() => ended);
  // After a failure, nothing more may be written, so skip the graceful shutdown.
  if (cause.kind === "failed") throw failureOf(cause.failure);
  log("info", "stopping", { why: cause.why });
  await awaitClose((await starting).close(), log);
  log("info", "stopped", {});
}

function writePidFile(path: string): void {
  try {
    writeFileSync(path, `${process.pid}\n`);
  } catch (error) {
    const detail = `cannot write ${path}: ${errorMessageOf(error)}\nPass --pid-file a path in a writable directory.`;
    throw new CliError({ exitCode: exitCodes.cannotCreate, code: "unusable", detail }, error);
  }
  process.once("exit", () => rmSync(path, { force: true }));
}

/**
 * Makes V8 11 (Node 20) optimize functions sooner. Otherwise the first few thousand lock operations would be
 * several times slower than later ones. V8 optimizes a function only after many calls, and a lightly loaded
 * cluster takes long to make that many. Later V8 versions avoid this problem with a mid-tier compiler.
 */
function optimizeSooner(): void {
  if (process.versions.v8.startsWith("11.")) setFlagsFromString("--interrupt-budget=20000");
}

function watchForShutdown(
  options: NodeCommandOptions,
  end: (cause: StopCause) => void,
  reload: () => void,
): void {
  process.on("SIGTERM", () => end({ kind: "stop", why: "SIGTERM" }));
  // `nohup` sets SIGHUP to be ignored, but Node.js resets that disposition. Detect `nohup` by the absence of
  // a terminal instead.
  const isOnTerminal = [0, 1, 2].some(isatty);
  process.on("SIGHUP", () => {
    if (isOnTerminal) end({ kind: "stop", why: "SIGHUP" });
    else reload();
  });
  process.on("SIGINT", () => {
    // A terminal sends SIGINT to the whole process group. Under `holdfast dev`, the parent decides when its
    // nodes stop.
    if (options.untilStdinEnds !== true) end({ kind: "stop", why: "SIGINT" });
  });
  if (options.untilStdinEnds === true) {
    const stop = () => end({ kind: "stop", why: "parent process exited" });
    process.stdin.on("end", stop).on("close", stop).on("error", stop);
    process.stdin.resume();
  }
  process.on("uncaughtException", (error) => {
    const text = `internal error: ${error.stack ?? error.message}`;
    end({ kind: "failed", failure: { exitCode: exitCodes.fault, text } });
  });
}

function failureOf({ exitCode, text }: ServerFailure): CliError {
  const code =
    exitCode === exitCodes.fault ? "fault" : exitCode === exitCodes.removed ? "removed" : "refused";
  return new CliError({ exitCode, code, detail: text });
}

async function awaitClose(closing: Promise<void>, log: Logger): Promise<void> {
  const closed = new AbortController();
  const late = sleep(closeMsMax, closed.signal).then(
    () => log("warn", "stopping", { text: `shutdown did not complete within ${closeMsMax} ms` }),
    () => undefined,
  );
  await Promise.race([closing, late]);
  closed.abort();
}
