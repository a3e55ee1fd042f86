/**
 * The ways in which a running member can be unhealthy, and how they rank it as a leader. Members report these
 * codes to each other. Pure.
 */

interface ProblemEntry {
  /** Completes a sentence that starts with the member's name. */
  readonly summary: string;
  readonly remedy: string;
}

/** Ordered by how much the problem hurts clients if the leader has it, worst first. */
export const memberProblems = {
  "disk-stalled": {
    summary: "has a disk write that does not complete",
    remedy: "Check its disk. If the disk has failed, replace the member.",
  },
  isolated: {
    summary: "is connected to fewer members than a quorum needs",
    remedy: "Check that the other members are running, and the network between them.",
  },
  undialable: {
    summary: "cannot be dialed by any other member",
    remedy: "Check its address, its DNS entry and the firewall.",
  },
  "certificate-expired": {
    summary: "has an expired certificate",
    remedy: "Install a new certificate. No restart is needed.",
  },
  "certificate-name": {
    summary: "has a certificate that does not cover its client address",
    remedy: "Install a certificate that covers the host in its http address. No restart is needed.",
  },
  "log-full": {
    summary: "has a full log, and is waiting for a snapshot",
    remedy: "Check its disk and its memory, or raise node.logBytes.",
  },
  "issuer-keys": {
    summary: "has no signing keys of a JWT issuer",
    remedy: "Look for issuer-failed in its log.",
  },
  behind: {
    summary: "has not applied all committed entries",
    remedy: "If it does not catch up, check its disk and its connection to the leader.",
  },
  "disk-slow": {
    summary: "has a persistently slow disk",
    remedy: "Check what else uses its disk, or move it to a faster one.",
  },
  "snapshots-failing": {
    summary: "repeatedly fails to take a snapshot",
    remedy: "Look for snapshot-dropped in its log, and check its memory.",
  },
  // Members' estimates differ slightly, which must not move the leadership to a member with a problem above.
  "memory-full": {
    summary: "has used up its memory budget",
    remedy: "Find the largest consumers with `holdfast cluster status`, or give it more memory.",
  },
  // A leader whose clock is behind rejects scheduled jobs, whereas low memory rejects nothing yet.
  "clock-offset": {
    summary: "has a clock that differs from those of most other members",
    remedy: "Check its time synchronization. Leases are safe, but job alerts and timestamps may be wrong.",
  },
  "memory-low": {
    summary: "has used most of its memory budget",
    remedy: "Find the largest consumers with `holdfast cluster status`, or give it more memory.",
  },
  "cpu-short": {
    summary: "is short of CPU time",
    remedy: "Give it more, or reduce the load. `holdfast why` and the leader's status page show the load.",
  },
} as const satisfies Record<string, ProblemEntry>;

export type MemberProblem = keyof typeof memberProblems;

export const memberProblemCodes = Object.keys(memberProblems) as readonly MemberProblem[];

export function isMemberProblem(code: string): code is MemberProblem {
  return Object.hasOwn(memberProblems, code);
}

/** Load follows the leadership, so moving it away from a busy leader would only add elections. */
const rankedCodes = memberProblemCodes.filter((code) => code !== "cpu-short");

/**
 * Returns a member's fitness to lead: 0 if it is fit, and higher if it is worse. Each problem is one bit, so two
 * members are ordered by the worst problem that they do not share.
 */
export function rankFor(problems: readonly MemberProblem[]): number {
  return rankedCodes.reduce((rank, code) => 2 * rank + Number(problems.includes(code)), 0);
}

/** Returns the problem and its remedy, as two or three sentences for an operator. */
export function describeProblem(member: string, problem: MemberProblem): string {
  const { summary, remedy } = memberProblems[problem];
  return `${member} ${summary}. ${remedy}`;
}
