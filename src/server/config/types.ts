/** The types and defaults of a parsed cluster file. `cluster-file.ts` does the parsing and validation. */
import type { AccessRole } from "../../api/access.ts";
import type { HostPort } from "../../base/host-port.ts";
import type { Settings } from "../../core/locks/settings.ts";

export interface MemberConfig {
  readonly id: string;
  /** Other members connect to `peer`, and clients connect to `http`. */
  readonly peer: HostPort;
  readonly http: HostPort;
}

export interface ClusterConfig {
  readonly clusterName: string;
  /**
   * The initial members, identical on every node. A joining node lists itself and some running members. Never
   * empty, and IDs are unique.
   */
  readonly members: readonly MemberConfig[];
  readonly timing: TimingConfig;
  /**
   * The first leader of a new cluster proposes these values. From then on, the replicated settings apply and
   * these values are ignored.
   */
  readonly settings: Settings;
  readonly node: NodeConfig;
  /** The addresses to bind, if they differ from this node's `members` entry. */
  readonly listen: { readonly http: HostPort | undefined; readonly peer: HostPort | undefined };
  readonly security: {
    readonly open: boolean;
    /** Additional host names at which clients reach this node, such as a proxy's. */
    readonly hosts: readonly string[];
    /**
     * Absolute path of the directory that contains this node's certificate directory. Enables TLS on both
     * ports.
     */
    readonly tls: string | undefined;
    /** The certificate name that identifies a member, such as `dns:{id}.locks.example`. */
    readonly memberIdentity: string | undefined;
    /** Whether both ports also accept plaintext connections. Used when migrating a running cluster to TLS. */
    readonly plain: boolean;
    /** The role of callers without a token. Defaults to `none` if `tls` is set, otherwise `admin`. */
    readonly anonymous: AccessRole | undefined;
    readonly issuers: readonly IssuerConfig[];
  };
}

/** An issuer whose JWTs are accepted in place of a token's secret. `issuers.ts` describes the keys. */
export interface IssuerConfig {
  readonly url: string;
  readonly audience: string;
  /** A template for the token's name (`token-template.ts`). */
  readonly token: string;
  /** The values that claims must have, by claim name or JSON Pointer. */
  readonly require: Readonly<Record<string, string>>;
  readonly expiredGraceMs: number;
  /** File paths are absolute. */
  readonly keys: {
    readonly url?: string;
    readonly file?: string;
    readonly ca?: string;
    readonly tokenFile?: string;
  };
}

/**
 * All durations are in milliseconds. Invariant: electionTimeoutMs > 2 × heartbeatMs, and both are multiples of
 * tickMs.
 */
export interface TimingConfig {
  readonly tickMs: number;
  readonly heartbeatMs: number;
  /** The base timeout B in docs/internals/raft-and-chubby.md. Actual timeouts are drawn from [B, 2B). */
  readonly electionTimeoutMs: number;
  /** Whether followers suspect a silent leader before the election timeout. */
  readonly earlySuspicion: boolean;
}

/** Per-node limits, which are not replicated. */
export type NodeConfig = Readonly<typeof defaultNode>;

export const defaultTiming: TimingConfig = {
  tickMs: 50,
  heartbeatMs: 100,
  electionTimeoutMs: 750,
  earlySuspicion: true,
};

export const defaultNode = {
  bodyBytes: 65_536,
  batchBytes: 1_048_576,
  connections: 10_000,
  jobs: 1_000,
  redirectedClients: 250,
  logBytes: 1_073_741_824,
  snapshotEveryBytes: 33_554_432,
  historyBytes: 268_435_456,
  memoryBytes: 0,
};

/** Returns the role of callers without a token. */
export function anonymousRole({ tls, anonymous }: ClusterConfig["security"]): AccessRole {
  return anonymous ?? (tls === undefined ? "admin" : "none");
}
