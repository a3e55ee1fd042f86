/**
 * The server processes of one subject: starts them, finds the leader, and injects and heals faults.
 * Signals only the processes that it started.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync } from "node:fs";
import { pause } from "../../../support/wait.ts";
import { processTreeOf } from "../processes.ts";
import type { Settings } from "../settings.ts";
import type { Server, System } from "../systems/system.ts";
import type { BenchNetwork } from "./network.ts";
import { type CommandLine, environment } from "./programs.ts";

type Fault = Exclude<Settings["fault"], "reset" | "none">;

const healthyWithinMs = 120_000;

export class Servers {
  readonly #system: System;
  readonly #network: BenchNetwork;
  readonly #children: ChildProcess[] = [];
  #members: readonly Server[] = [];
  #commands: readonly CommandLine[] = [];

  constructor(system: System, network: BenchNetwork) {
    this.#system = system;
    this.#network = network;
  }

  get members(): readonly Server[] {
    return this.#members;
  }

  get pids(): readonly number[] {
    return this.#children.flatMap(({ pid }) => pid ?? []);
  }

  /** Resolves once all members are serving requests. */
  async start(members: readonly Server[], settings: Settings): Promise<void> {
    this.#members = members;
    this.#commands = members.map((member, i) =>
      this.#network.onHost(i, this.#system.configure(member, members, settings)),
    );
    for (const index of members.keys()) this.#spawn(index);
    await this.leader();
  }

  /** Waits until one member is the leader and all others are followers. Returns the leader's index. */
  async leader(): Promise<number> {
    for (const untilMs = performance.now() + healthyWithinMs; performance.now() < untilMs; await pause(100)) {
      if (!this.#children.every(isRunning)) throw this.#failure("a server exited unexpectedly");
      const statuses = await Promise.all(this.#members.map(this.#system.statusOf)).catch(() => []);
      const [leader, rival] = statuses.flatMap(({ isLeader }, index) => (isLeader ? index : []));
      if (leader !== undefined && rival === undefined) return leader;
    }
    throw this.#failure(`the servers did not become healthy within ${healthyWithinMs / 1_000} s`);
  }

  inject(fault: Fault, index: number): void {
    if (fault === "drop") this.#network.setConnected(index, false);
    else this.#children[index]?.kill(fault === "kill" ? "SIGKILL" : "SIGSTOP");
  }

  /** Ends a fault without waiting for the member. */
  revert(fault: Fault, index: number): void {
    if (fault === "drop") this.#network.setConnected(index, true);
    else if (fault === "stop") this.#children[index]?.kill("SIGCONT");
    else this.#spawn(index);
  }

  /** Signals the processes that the servers have started. */
  signalChildren(signal: NodeJS.Signals): void {
    for (const pid of this.#children
      .filter(isRunning)
      .flatMap((child) => processTreeOf(Number(child.pid)).slice(1))) {
      try {
        process.kill(pid, signal);
      } catch {
        // It has just exited.
      }
    }
  }

  /** Sends SIGKILL to all servers synchronously, and resolves once they have exited. */
  async kill(): Promise<void> {
    this.signalChildren("SIGKILL");
    const running = this.#children.filter(isRunning);
    for (const child of running) child.kill("SIGKILL");
    await Promise.all(running.map((child) => once(child, "exit")));
  }

  #spawn(index: number): void {
    const [program = "", ...args] = this.#commands[index] ?? [];
    const log = openSync(this.#logOf(index), "a");
    // Linux may divide the CPUs between sessions, so every server and client process gets its own.
    this.#children[index] = spawn(program, args, {
      env: environment,
      detached: true,
      stdio: ["ignore", log, log],
    });
    closeSync(log);
  }

  #logOf(index: number): string {
    return `${this.#members[index]?.data}.log`;
  }

  #failure(message: string): Error {
    const logs = this.#members.map(
      ({ id }, i) => `${id}: ${readFileSync(this.#logOf(i), "utf8").slice(-1_500)}`,
    );
    return new Error(`${message}; last log lines:\n${logs.join("\n")}`);
  }
}

export function isRunning({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode === null && signalCode === null;
}
