/** Summarizes what the members' state means for lock users, and what the operator should do. Pure. */
import type { ClusterView, MemberView } from "../../../api/types.ts";
import { listed } from "./format.ts";

export interface ClusterHealth {
  /**
   * `bad`: no locks can be granted. `weak`: the cluster is degraded, but is granting locks or will resume
   * shortly.
   */
  readonly level: "good" | "weak" | "bad";
  readonly title: string;
  readonly advice: readonly string[];
}

export function healthOf(cluster: ClusterView): ClusterHealth {
  const health = reachabilityOf(cluster);
  const unhealthy = cluster.members.filter(({ problems = [] }) => problems.length > 0);
  if (unhealthy.length === 0) return health;
  const details = unhealthy.flatMap(({ problems = [] }) => problems.map(({ detail }) => detail));
  if (health.level !== "good") return { ...health, advice: [...health.advice, ...details] };
  const names = listed(unhealthy.map(({ id }) => id));
  return {
    level: "weak",
    title: `Degraded: ${names} unhealthy. Leader: ${cluster.leader}.`,
    advice: details,
  };
}

function reachabilityOf({ node, leader, members, configuration }: ClusterView): ClusterHealth {
  const { quorum, phase } = configuration;
  const isJoint = phase === "joint";
  const all = members.filter(({ role }) => role !== "learner");
  // Members being removed keep voting until the change completes. During joint consensus they vote only in
  // the old configuration, whereas `quorum` refers to the new one.
  const staying = all.filter(({ leaving }) => leaving !== true);
  const voters = isJoint && lacksQuorum(staying, quorum) ? staying : all;
  const unreachable = voters.filter(({ state }) => state === "down");
  const reachable = voters.length - unreachable.length;
  const names = listed(unreachable.map(({ id }) => id));
  if (lacksQuorum(voters, quorum))
    return {
      level: "bad",
      title: "Quorum lost: this node cannot grant, renew or release locks.",
      advice: [
        `${node} can reach ${reachable} of ${voters.length} members, including itself; a quorum needs ${quorum}. Unreachable: ${names}.`,
        `Restart ${names}, or restore the network connection to ${node}. The cluster then recovers automatically.`,
        ...partitionAdvice(unreachable),
        "While the cluster has no quorum, holders keep their locks but cannot renew them. Each client stops relying on its locks when its lease expires according to its own clock, and holdfast run stops its command and exits with 90.",
        "If quorum is permanently lost, see docs/operations/backup-and-recovery.md for recovery steps.",
      ],
    };
  if (isJoint && unreachable.length > 0) return jointHealth(node, leader, names);
  if (leader === undefined)
    return {
      level: "weak",
      title: "No leader: lock requests are waiting for an election.",
      advice: [
        "A quorum is reachable. An election usually completes within two seconds.",
        `If this persists, check /readyz on ${node} and the members' logs.`,
      ],
    };
  if (unreachable.length === 0)
    return { level: "good", title: healthyTitle(voters.length, leader), advice: [] };
  const spare = reachable - quorum;
  const areLeaving = unreachable.every(({ leaving }) => leaving === true);
  const remedy = areLeaving
    ? `The membership change in progress will remove ${names}`
    : `Restart ${names}${spare === 0 ? " soon" : ""}`;
  return {
    level: "weak",
    title: `Degraded: ${names} unreachable from ${node}. The cluster is still available. Leader: ${leader}.`,
    advice: [
      spare === 0
        ? `${remedy}. If one more member fails, quorum is lost and no locks can be granted.`
        : `${remedy}. The cluster can tolerate ${spare} more ${spare === 1 ? "failure" : "failures"}.`,
    ],
  };
}

function lacksQuorum(voters: readonly MemberView[], quorum: number): boolean {
  return voters.filter(({ state }) => state === "up").length < quorum;
}

/**
 * Reports health during joint consensus. The view does not list the old configuration's members, so the page
 * cannot determine whether they have a quorum.
 */
function jointHealth(node: string, leader: string | undefined, names: string): ClusterHealth {
  const leaderStatus = leader === undefined ? "No leader is known" : `Last known leader: ${leader}`;
  return {
    level: "weak",
    title: `Degraded: ${names} unreachable from ${node} during a membership change. ${leaderStatus}.`,
    advice: [
      "Until the change completes, granting locks requires a quorum of both the old and the new members.",
      `If lock requests are stalled, restart ${names} or restore the network connection.`,
    ],
  };
}

function healthyTitle(count: number, leader: string): string {
  return count === 1
    ? `Healthy: single-member cluster. Leader: ${leader}.`
    : `Healthy: ${count} of ${count} members reachable. Leader: ${leader}.`;
}

/**
 * Returns advice to check the other members. This node may be partitioned from members that still have a
 * quorum.
 */
function partitionAdvice(unreachable: readonly MemberView[]): readonly string[] {
  const urls = unreachable.flatMap(({ http }) => http ?? []);
  return urls.length === 0
    ? []
    : [`The other members may still have a quorum without this node. Check ${listed(urls)}.`];
}
