/**
 * What a built-in driver must know about a system: how to run its servers, how to find its leader, and which
 * load process to use. This module contains only types.
 */
import type { CyclesSpec, LoadSpec } from "../spec.ts";

/** A program and its arguments. */
export type Command = readonly [program: string, ...args: string[]];

export interface Member {
  readonly id: string;
  readonly host: string;
  /** The port for clients. */
  readonly port: number;
  /** Free ports for traffic between the members. */
  readonly peerPorts: readonly [number, number];
  /** The data directory, which does not exist yet. */
  readonly data: string;
}

export type Role = "leader" | "follower";

export interface System {
  readonly description: string;
  readonly nodes: 1 | 3;
  readonly workloads: readonly ("W1a" | "W2" | "W3" | "W4")[];
  /** For each Debian package, a program or an absolute path that shows that it is installed. */
  readonly requirements: Readonly<Record<string, string>>;
  /** The load process, which reads one spec per line from stdin. */
  readonly load: Command;
  /** Compiles the load process if it is missing or stale. */
  build?(): void;
  /** Needed only if the load process does not accept a `CyclesSpec`. */
  translate?(spec: CyclesSpec): LoadSpec;
  version(): string;
  /** Prepares a member's files, and returns the command that starts or restarts it. */
  configure(member: Member, members: readonly Member[]): Command;
  /** Resolves to undefined, or rejects, if the member is not serving requests. */
  roleOf(member: Member): Promise<Role | undefined>;
}
