/** The ways in which a running member can be unhealthy. Members report these codes to each other. Pure. */

interface ProblemEntry {
  /** Completes a sentence that starts with the member's name. */
  readonly summary: string;
  readonly remedy: string;
}

export const memberProblems = {
  "disk-stalled": {
    summary: "has a disk write that does not complete",
    remedy: "Check its disk. If the disk has failed, replace the member.",
  },
  "disk-slow": {
    summary: "has a persistently slow disk",
    remedy: "Check what else uses its disk, or move it to a faster one.",
  },
  behind: {
    summary: "has not applied all committed entries",
    remedy: "If it does not catch up, check its disk and its connection to the leader.",
  },
  "certificate-expired": {
    summary: "has an expired certificate",
    remedy: "Install a new certificate. No restart is needed.",
  },
  "certificate-name": {
    summary: "has a certificate that does not cover its client address",
    remedy: "Install a certificate that covers the host in its http address. No restart is needed.",
  },
} as const satisfies Record<string, ProblemEntry>;

export type MemberProblem = keyof typeof memberProblems;

export const memberProblemCodes = Object.keys(memberProblems) as readonly MemberProblem[];

export function isMemberProblem(code: string): code is MemberProblem {
  return Object.hasOwn(memberProblems, code);
}

/** Returns the problem and its remedy, as two or three sentences for an operator. */
export function describeProblem(member: string, problem: MemberProblem): string {
  const { summary, remedy } = memberProblems[problem];
  return `${member} ${summary}. ${remedy}`;
}
