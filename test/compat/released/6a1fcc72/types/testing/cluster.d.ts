/**
 * An in-process cluster that runs on virtual time: three real members and the real client library, with no
 * sockets, files or real delays. Lets a unit test check how an application behaves after losing a lock.
 */
import { type HoldfastOptions } from "../clients/typescript/acquire/options.ts";
import { type Holdfast } from "../clients/typescript/holdfast.ts";
import type { ClientHost } from "../clients/typescript/transport/host.ts";
import { type Settings } from "../core/locks/settings.ts";
export interface TestClusterOptions {
    /** The number of members. Default: 3. */
    readonly members?: 1 | 3 | 5 | undefined;
    /**
     * Seeds all random choices, such as the first leader. The same seed reproduces the same run. Default: 1.
     */
    readonly seed?: number | undefined;
    /** The cluster's settings, as in the cluster file. */
    readonly settings?: Partial<Settings> | undefined;
}
export interface TestCluster {
    /**
     * Creates a client for this cluster, like `createHoldfast`. The client runs on the cluster's virtual time.
     */
    connect(options?: Omit<HoldfastOptions, "endpoints" | "maxStallMs">): Holdfast;
    /** The virtual time since the cluster was created, in milliseconds. */
    readonly nowMs: number;
    /**
     * Advances virtual time by `ms`, running everything that becomes due: renewals, expiries, elections and
     * client timers.
     */
    advance(ms: number): Promise<void>;
    /**
     * Advances virtual time until `work` settles, and returns its result or throws its error. Also throws if
     * `work` takes more than an hour of virtual time.
     */
    until<T>(work: Promise<T>): Promise<T>;
    /** Partitions the client from all members, in both directions, until `heal` is called. */
    partition(client: Holdfast): void;
    heal(client: Holdfast): void;
    /**
     * Pauses the client's process, like a long garbage collection or a suspended machine. Time keeps advancing,
     * but the client's timers do not fire and no responses arrive. The pending timers and responses are
     * delivered on `resume`.
     */
    pause(client: Holdfast): void;
    resume(client: Holdfast): void;
    /** Shifts the client's wall clock by `byMs`, which may be negative. */
    setClock(client: Holdfast, byMs: number): void;
    /**
     * Expires the client's session in the cluster, as if the session had not been renewed within its TTL. The
     * client detects the expiry at its next renewal.
     */
    expire(client: Holdfast): Promise<void>;
    /** Kills the leader's process, and restarts it from its disk after `forMs` (default: 5 s). */
    killLeader(forMs?: number): void;
    /** Kills all members' processes, and restarts them after `forMs` (default: 1 s). */
    restart(forMs?: number): void;
}
/** Creates a test cluster. Resolves once a leader is serving requests. */
export declare function createTestCluster(options?: TestClusterOptions): Promise<TestCluster>;
/** The simulated machine of one client process. */
export interface VirtualHost extends ClientHost {
    isPartitioned: boolean;
    wallAheadMs: number;
    pause(): void;
    resume(): void;
}
export declare class VirtualCluster implements TestCluster {
    #private;
    constructor({ members, seed, settings }: TestClusterOptions);
    begin(): Promise<void>;
    get nowMs(): number;
    advance(ms: number): Promise<void>;
    until<T>(work: Promise<T>): Promise<T>;
    connect(options?: Omit<HoldfastOptions, "endpoints" | "maxStallMs">): Holdfast;
    /** For Holdfast's own tests, which also run the CLI and the renewal thread on such hosts. */
    createHost(): VirtualHost;
    partition(holdfast: Holdfast): void;
    heal(holdfast: Holdfast): void;
    pause(holdfast: Holdfast): void;
    resume(holdfast: Holdfast): void;
    setClock(holdfast: Holdfast, byMs: number): void;
    expire(holdfast: Holdfast): Promise<void>;
    killLeader(forMs?: number): void;
    restart(forMs?: number): void;
}
