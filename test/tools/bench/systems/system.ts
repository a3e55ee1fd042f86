/**
 * What the benchmark must know about a system's servers. Its own requests never use TLS, so that they cost the
 * servers little. All systems use certificates from `holdfast cert`.
 */
import { join } from "node:path";
import type { Settings } from "../settings.ts";
import type { CommandLine } from "../testbed/programs.ts";

export interface Server {
  readonly id: string;
  readonly host: string;
  /** The port for clients without TLS. */
  readonly port: number;
  readonly tlsPort: number;
  /** Free ports for traffic between the members. */
  readonly peerPorts: readonly [number, number];
  /** The data directory, which does not exist yet. */
  readonly data: string;
}

export interface ServerStatus {
  readonly isLeader: boolean;
  readonly term: number;
}

export interface System {
  /** For each Debian package, a program or an absolute path that shows that it is installed. */
  readonly requirements: Readonly<Record<string, string>>;
  /** The name, version and configuration. */
  describe(settings: Settings): string;
  /** Prepares a member's files, and returns the command that starts or restarts it. */
  configure(member: Server, members: readonly Server[], settings: Settings): CommandLine;
  /** Rejects if the member is not serving requests. */
  statusOf(member: Server): Promise<ServerStatus>;
  /** Returns the secret of a new access token that may acquire any lock. */
  createToken?(leader: Server): Promise<string>;
  /** Counts the holds and waits on the locks whose names have this prefix. */
  countClaims?(leader: Server, prefix: string): Promise<number>;
  /** Called once on the leader, before `commit`. */
  prepare?(leader: Server): Promise<unknown>;
  /** Rejects unless a quorum commits a write through this member. Has no library's back-off. */
  commit?(member: Server): Promise<unknown>;
}

export function tlsFile({ data, id }: Server, name: string): string {
  return join(data, "../tls", id, name);
}
