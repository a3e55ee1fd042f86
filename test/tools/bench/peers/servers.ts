/**
 * The server processes of a driver's system: starts them, finds the leader, and injects and heals faults.
 * Signals only the processes that it started.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "../../../support/ports.ts";
import { pause } from "../../../support/wait.ts";
import type { Fault } from "../result.ts";
import type { Network } from "./network.ts";
import { endpointOf } from "./probes.ts";
import { environment } from "./programs.ts";
import type { Command, Member, System } from "./system.ts";

const healthyWithinMs = 60_000;

export class Servers {
  readonly #system: System;
  readonly #network: Network;
  readonly #members: Member[] = [];
  readonly #children: ChildProcess[] = [];
  #commands: readonly Command[] = [];

  constructor(system: System, network: Network) {
    this.#system = system;
    this.#network = network;
  }

  get members(): readonly Member[] {
    return this.#members;
  }

  get endpoints(): readonly string[] {
    return this.#members.map(endpointOf);
  }

  get pids(): readonly number[] {
    return this.#children.flatMap(({ pid }) => pid ?? []);
  }

  /** Resolves once all members are serving requests. */
  async start(directory: string): Promise<void> {
    for (let i = 0; i < this.#system.nodes; i++) {
      const [port = 0, first = 0, second = 0] = await freePorts(3);
      const id = `n${i + 1}`;
      const host = this.#network.hostOf(i);
      this.#members.push({ id, host, port, peerPorts: [first, second], data: join(directory, id) });
    }
    this.#commands = this.#members.map((member, i) =>
      this.#network.onHost(i, this.#system.configure(member, this.#members)),
    );
    for (const index of this.#members.keys()) this.#spawn(index);
    await this.leader();
  }

  /** Waits until one member is the leader and all others are followers. Returns the leader's index. */
  async leader(): Promise<number> {
    for (const untilMs = performance.now() + healthyWithinMs; performance.now() < untilMs; await pause(100)) {
      if (!this.#children.every(isRunning)) throw this.#failure("a server exited unexpectedly");
      const roles = await Promise.all(
        this.#members.map((member) => this.#system.roleOf(member).catch(() => undefined)),
      );
      const followers = roles.filter((role) => role === "follower").length;
      if (roles.includes("leader") && followers === roles.length - 1) return roles.indexOf("leader");
    }
    throw this.#failure(`the servers did not become healthy within ${healthyWithinMs / 1_000} s`);
  }

  inject(fault: Fault, index: number): void {
    if (fault === "drop") this.#network.setConnected(index, false);
    else this.#children[index]?.kill(fault === "kill" ? "SIGKILL" : "SIGSTOP");
  }

  /** Resolves once the member has rejoined. */
  async heal(fault: Fault, index: number): Promise<void> {
    this.revert(fault, index);
    await this.leader();
  }

  /** Ends a fault without waiting for the member. */
  revert(fault: Fault, index: number): void {
    if (fault === "drop") this.#network.setConnected(index, true);
    else if (fault === "stop") this.#children[index]?.kill("SIGCONT");
    else this.#spawn(index);
  }

  /** Sends SIGKILL to all servers synchronously, and resolves once they have exited. */
  async kill(): Promise<void> {
    const running = this.#children.filter(isRunning);
    for (const child of running) child.kill("SIGKILL");
    await Promise.all(running.map((child) => once(child, "exit")));
  }

  #spawn(index: number): void {
    const [program = "", ...args] = this.#commands[index] ?? [];
    const log = openSync(this.#logOf(index), "a");
    this.#children[index] = spawn(program, args, { env: environment, stdio: ["ignore", log, log] });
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

function isRunning({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode === null && signalCode === null;
}
