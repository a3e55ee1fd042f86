/** Tells the leader which time zone rules this process has, so that it can reject a run if its own differ. */
import type { ScheduleBody } from "../../../api/schemas.ts";
import { utcOffsetSecondsOf } from "../../../base/utc-offset.ts";

export type ZoneRules = Pick<ScheduleBody, "utcOffsetSeconds" | "timeZoneRules">;

/** Returns no fields for an unknown zone, which is the leader's to reject. */
export function zoneRulesOf(timeZone: string, wallMs: number): ZoneRules {
  try {
    const { tz } = process.versions;
    return {
      utcOffsetSeconds: utcOffsetSecondsOf(timeZone.trim(), wallMs),
      ...(tz && { timeZoneRules: tz }),
    };
  } catch {
    return {};
  }
}
