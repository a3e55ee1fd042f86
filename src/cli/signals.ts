/**
 * Signal names, and their effect on a command. The first termination signal requests a graceful stop; the
 * second exits the process immediately.
 */
import { fstatSync } from "node:fs";
import { constants } from "node:os";
import { InvalidArgumentError } from "commander";
import type { ClientHost } from "../clients/typescript/transport/index.ts";

/** Signals that terminate a process. */
export const endSignals = ["TERM", "HUP", "INT", "QUIT", "USR1", "USR2", "ABRT", "KILL"] as const;
export type EndSignal = (typeof endSignals)[number];

/** Signals that `run` forwards to its command, unless they are listed in `--ignore`. */
export const forwardedSignals = ["HUP", "INT", "QUIT", "TERM", "USR1", "USR2"] as const;
export type ForwardedName = (typeof forwardedSignals)[number];
export type ForwardedSignal = `SIG${ForwardedName}`;

/** Parses `TERM`, `SIGTERM`, `term` or `15` as one of `names`. */
export function parseSignal<Name extends EndSignal>(text: string, names: readonly Name[]): Name {
  const word = text.toUpperCase().replace(/^SIG/, "");
  const found = names.find((name) => name === word || String(constants.signals[`SIG${name}`]) === word);
  if (found === undefined) throw new InvalidArgumentError(`Expected one of ${names.join(", ")}.`);
  return found;
}

/** Returns the exit code that a shell reports for a process killed by this signal. */
export function signalExitCode(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}

/** Why a command is stopping. */
export interface StopReason {
  readonly signal: NodeJS.Signals | undefined;
  /** The signal's exit code, or 0 for EOF on stdin. */
  readonly exitCode: number;
}

function stop(
  controller: AbortController,
  signal: NodeJS.Signals,
  target: SignalHost["process"] = process,
): void {
  const exitCode = signalExitCode(signal);
  if (controller.signal.aborted) target.exit(exitCode);
  controller.abort({ signal, exitCode } satisfies StopReason);
}

/**
 * Returns a `signal` that is aborted with a StopReason when a termination signal arrives. After `watchStdin`
 * is called, EOF on a piped stdin has the same effect. Other kinds of stdin are not watched, because a file
 * or /dev/null would reach EOF immediately.
 */
export function watchForStop(): { readonly signal: AbortSignal; watchStdin(): void } {
  const controller = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
    process.on(signal, () => stop(controller, signal));
  return {
    signal: controller.signal,
    watchStdin: () => {
      if (process.stdin.isTTY || !isPipe(0)) return;
      const end = () => controller.abort({ signal: undefined, exitCode: 0 } satisfies StopReason);
      process.stdin.on("end", end).on("close", end).on("error", end);
      process.stdin.resume();
    },
  };
}

/**
 * Sockets count as pipes, because a Node.js parent gives its child a socket where other parents use a pipe.
 */
function isPipe(descriptor: number): boolean {
  try {
    const stat = fstatSync(descriptor);
    return stat.isFIFO() || stat.isSocket();
  } catch {
    return false;
  }
}

/** Receives signals while `holdfast run` is running its command. */
export interface SignalReceiver {
  forward(signal: ForwardedSignal): void;
  /** Called when this process is about to be suspended (TSTP). */
  stopping(): void;
  /** Called when this process resumes after being suspended. */
  continued(): void;
}

export interface SignalHost extends Pick<ClientHost, "readClocks"> {
  readonly process: Pick<
    NodeJS.Process,
    "pid" | "on" | "removeAllListeners" | "kill" | "exit" | "stderr" | "getActiveResourcesInfo"
  >;
}

export type RunSignals = ReturnType<typeof watchRunSignals>;

/**
 * Handles signals for `holdfast run`. Before the command starts, a signal cancels the wait for the lock.
 * While the command runs, signals are forwarded to it. After the command exits, a signal aborts the release.
 * All handlers are installed up front, so that no default action terminates this process. Signals in
 * `ignored` never have any effect. Node.js does not expose whether a signal was ignored at startup, so
 * `nohup` has no effect here. If `isService` is set, HUP means reload, so it does not end a standby.
 */
export function watchRunSignals(host: SignalHost, ignored: readonly ForwardedName[] = [], isService = false) {
  const { process } = host;
  let controller = new AbortController();
  let receiver: SignalReceiver | undefined;
  let stopSignal: ForwardedSignal | undefined;
  /** When the last HUP arrived, until the command has survived it. */
  let hangUpAtMs: number | undefined;
  for (const name of forwardedSignals) {
    process.on(`SIG${name}`, () => {
      const isStop = name !== "USR1" && name !== "USR2" && !(name === "HUP" && isService && !receiver);
      if (ignored.includes(name)) return;
      if (isStop && name === "HUP") hangUpAtMs = host.readClocks().monotonicMs;
      else if (isStop) stopSignal = `SIG${name}`;
      if (receiver !== undefined) receiver.forward(`SIG${name}`);
      else if (isStop) stop(controller, `SIG${name}`, process);
    });
  }
  // Install this handler up front. Otherwise, while the command is starting, the default action could suspend
  // this process but not the command.
  process.on("SIGTSTP", () => {
    receiver?.stopping();
    process.kill(process.pid, "SIGSTOP");
  });
  process.on("SIGCONT", () => receiver?.continued());
  const lastStopSignal = (): ForwardedSignal | undefined =>
    stopSignal ?? (hangUpAtMs === undefined ? undefined : "SIGHUP");
  // At exit, Node.js waits for blocked reads and writes, and runs no handler. Only a default action ends that.
  process.on("exit", () => {
    if (!process.getActiveResourcesInfo().some((name) => name.startsWith("FSReq"))) return;
    for (const name of ["HUP", "INT", "QUIT", "TERM"] as const)
      if (!ignored.includes(name)) process.removeAllListeners(`SIG${name}`);
    if (controller.signal.aborted && process.stderr.writableLength > 0)
      process.kill(process.pid, lastStopSignal());
  });
  return {
    /** Returns the last termination signal, whether it was handled by `run` or forwarded to its command. */
    lastStopSignal,
    /** Call this while the command runs. A HUP that it has survived for `ms` was a reload, not a request to stop. */
    forgetHangUpAfter: (ms: number): void => {
      if (hangUpAtMs !== undefined && host.readClocks().monotonicMs - hangUpAtMs >= ms)
        hangUpAtMs = undefined;
    },
    /**
     * Returns a new AbortSignal. The next termination signal aborts it with a StopReason, and a second
     * termination signal exits the process.
     */
    untilStopped: (): AbortSignal => {
      receiver = undefined;
      controller = new AbortController();
      return controller.signal;
    },
    /** Forwards all signals to `next` from now on. */
    forwardTo: (next: SignalReceiver): void => {
      receiver = next;
    },
  };
}
