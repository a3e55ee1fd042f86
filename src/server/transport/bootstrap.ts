/**
 * Drives a node that does not belong to a cluster yet. A `new` node bootstraps a cluster with all other nodes
 * in its cluster file, and a `joining` node waits until a cluster adds it. The transport discards this object
 * once the node has entered its cluster.
 */

import { type Identity, memberName, restoreWaitMsOf } from "../../base/identity.ts";
import type { LogLevel } from "../../base/logger.ts";
import { type ClusterEnrollment, decideBootstrap, decideJoining } from "./bootstrap-decision.ts";
import type { TransportMembers, TransportRejection } from "./contract.ts";
import type { Hello } from "./hello.ts";

/** The parts of the transport that `Bootstrap` depends on. */
export interface BootstrapHost {
  /** Returns the HELLOs of all established connections. */
  hellos(): readonly Hello[];
  /** Records a member address learned from a HELLO. */
  learnAddress(name: string, address: string): void;
  notice(level: LogLevel, key: string, text: string): void;
  refuse(rejection: TransportRejection): void;
}

export class Bootstrap {
  /**
   * Resolves with the cluster that this node must record on disk. Stays pending if this node is rejected or
   * the transport is closed.
   */
  readonly foundation: Promise<ClusterEnrollment>;
  /**
   * The initial member list. It comes from the host, or from the member that reported this node's addition.
   */
  members: TransportMembers | undefined;
  readonly #identity: Identity;
  readonly #digest: string;
  /** The member names in the cluster file, including this node's. */
  readonly #initialMembers: readonly string[];
  readonly #host: BootstrapHost;
  readonly #leaseMs: number;
  /** The cluster that this node is ready to bootstrap, and the time at which it became ready. */
  #readyToBootstrap: { readonly clusterId: string; readonly sinceMs: number } | undefined;
  #resolve: ((foundation: ClusterEnrollment) => void) | undefined;

  /** `leaseMs` is how long clients of a previous cluster may still consider their locks valid. */
  constructor(
    identity: Identity,
    digest: string,
    initialMembers: readonly string[],
    host: BootstrapHost,
    leaseMs: number,
  ) {
    this.#identity = identity;
    this.#digest = digest;
    this.#initialMembers = initialMembers;
    this.#host = host;
    this.#leaseMs = leaseMs;
    this.foundation = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  /** Call on every new connection and on every tick. */
  advance(): void {
    if (this.#resolve === undefined) return;
    if (this.#identity.state === "joining") this.#maybeJoin();
    else this.#maybeBootstrap();
  }

  #decided(foundation: ClusterEnrollment): void {
    this.#resolve?.(foundation);
    this.#resolve = undefined;
  }

  #maybeBootstrap(): void {
    const decision = decideBootstrap({
      identity: this.#identity,
      digest: this.#digest,
      founders: this.#initialMembers,
      hellos: this.#host.hellos(),
    });
    if (decision.kind === "refuse") return this.#host.refuse(decision.rejection);
    if (decision.kind === "found" && this.#mustAwaitOldLeases(decision.foundation)) return;
    if (decision.kind !== "waiting") return this.#decided(decision.foundation);
    this.#readyToBootstrap = undefined;
    const { missing, ambiguous } = decision;
    if (missing.length > 0) {
      const text = `waiting for ${missing.join(", ")}: all initial members must be running for the cluster's first start`;
      this.#host.notice("info", "waiting", text);
    }
    for (const name of ambiguous)
      this.#host.notice("warn", `ambiguous ${name}`, `two new nodes identify as ${name}: stop one of them`);
  }

  /**
   * Returns true while clients may still hold leases that this cluster does not know: from a cluster that lost all its
   * disks, or granted after the backup. The old cluster has stopped by now, so nothing renews those leases.
   */
  #mustAwaitOldLeases({ clusterId }: ClusterEnrollment): boolean {
    const { isUnattended = false } = this.#identity;
    const waitMs = isUnattended ? this.#leaseMs : restoreWaitMsOf(this.#identity);
    const nowMs = performance.now();
    if (this.#readyToBootstrap?.clusterId !== clusterId)
      this.#readyToBootstrap = { clusterId, sinceMs: nowMs };
    const remainingMs = this.#readyToBootstrap.sinceMs + waitMs - nowMs;
    if (remainingMs <= 0) return false;
    const why = isUnattended
      ? "all data directories are new, and if a cluster ran here before, its clients"
      : "this cluster was restored from a backup, and clients of the old cluster";
    const text = `waiting ${Math.ceil(waitMs / 1000)} s before the first start: ${why} may consider their locks valid for that long`;
    this.#host.notice("info", "lease", text);
    return true;
  }

  #maybeJoin(): void {
    const { name } = this.#identity;
    const hellos = this.#host.hellos();
    // Dial every member, even those missing from the cluster file. The leader learns about a joining node
    // only when that node contacts it.
    for (const { id, peer } of hellos.flatMap(({ known }) => known?.members ?? []))
      if (peer !== undefined && memberName(id) !== name) this.#host.learnAddress(memberName(id), peer);
    const decision = decideJoining(this.#identity, hellos);
    if (decision.kind === "waiting") {
      const { members } = decision;
      const others = this.#initialMembers.filter((member) => member !== name);
      const text =
        members.length === 0
          ? `${name} is waiting to join a cluster, but cannot reach any member (tried ${others.join(", ")})`
          : `waiting to be added: run holdfast cluster add ${name} (or replace) on an existing member; connected to ${members.join(", ")}`;
      return this.#host.notice("info", `waiting ${members.join()}`, text);
    }
    const { index, members } = decision.known;
    this.members = {
      members: members.map(({ id, peer }) => ({ id, addresses: peer === undefined ? [] : [peer] })),
      committed: { index, ids: members.map(({ id }) => id) },
    };
    this.#decided(decision.foundation);
  }
}
