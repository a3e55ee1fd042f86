/**
 * Why a host may not run a scheduled job. Each message continues a sentence that begins with the field's name.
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

interface ZoneRules {
  readonly offsetSeconds: number;
  /** A version of the tz database, such as `2026a`. */
  readonly rules: string | undefined;
}

/** With different rules, the leader would take one night's run for another's, and skip or repeat it. */
export function zoneRulesErrorOf(timeZone: string, host: ZoneRules, leader: ZoneRules): string | undefined {
  if (host.offsetSeconds === leader.offsetSeconds) return undefined;
  const [hostVersion = "", leaderVersion = ""] = [host, leader].map(
    ({ rules = "" }) => /^\d{4}[a-z]/.exec(rules)?.[0],
  );
  const [onHost, onNodes] = ["this host's time zone data", "Node.js or the release archive on every member"];
  const remedy =
    hostVersion === "" || leaderVersion === "" || hostVersion === leaderVersion
      ? `Update whichever is outdated: ${onHost}, or ${onNodes}`
      : hostVersion < leaderVersion
        ? `This host is outdated: update ${onHost}`
        : `The leader is outdated: update ${onNodes}`;
  return `for ${timeZone} is ${formatRules(host)}, but the leader's is ${formatRules(leader)}. ${remedy}`;
}

function formatRules({ offsetSeconds, rules }: ZoneRules): string {
  const offset = `${offsetSeconds < 0 ? "-" : "+"}${new Date(Math.abs(offsetSeconds) * 1_000).toISOString().slice(11, 16)}`;
  return rules === undefined ? offset : `${offset} (rules ${JSON.stringify(rules)})`;
}
