/**
 * Why a host may not run a scheduled job, for the leader and the CLI. Each message continues a sentence that
 * begins with the field's name.
 */

const aheadMsMax = 300_000;

export function clockErrorOf(startedAtMs: number, leaderWallMs: number): string | undefined {
  // A success for a future time would suppress the runs before it.
  const aheadMs = startedAtMs - leaderWallMs;
  if (aheadMs > aheadMsMax)
    return `is ${Math.round(aheadMs / 60_000)} minutes ahead of the leader's clock: check the time synchronization of both hosts`;
  return startedAtMs < Date.UTC(2020) ? "is before 2020: set the host's clock" : undefined;
}

export function formatZoneConflict(stored: string, given: string): string {
  return `must be given, because the job's is ${stored}, but this host's is ${given}`;
}
