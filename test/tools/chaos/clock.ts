/**
 * The clock of a chaos run: the host's monotonic clock, in milliseconds. All processes on a host share it, so
 * timestamps from different clients are comparable. Every timestamp in a history must come from this clock.
 */
export function nowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
