package com.example.holdfast;

import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.time.zone.ZoneRulesProvider;
import java.util.HashMap;
import java.util.Map;

/** When your scheduler calls {@link Holdfast#onceScheduled}. Immutable: each option returns a new schedule. */
public final class Schedule {
  private final ZoneId zone;
  private final Map<String, Object> fields;

  private Schedule(ZoneId zone, Map<String, Object> fields) {
    this.zone = zone;
    this.fields = fields;
  }

  /**
   * Creates a schedule, which the cluster validates before the job starts.
   *
   * @param expression a cron expression with five fields (without Spring's seconds), or a nickname such as "@daily"
   * @param zone a region such as Europe/Berlin, or UTC
   * @return the schedule
   */
  public static Schedule of(String expression, ZoneId zone) {
    String name = zone.equals(ZoneOffset.UTC) ? "UTC" : zone.getId();
    return new Schedule(zone, Map.of("expression", Names.checkUnicode("expression", expression), "timeZone", name));
  }

  /**
   * Sets how long after a scheduled time without a success the job is overdue.
   *
   * @param duration from 1 s to 400 days; the default is the request's maximum hold time, or an hour
   * @return the new schedule
   */
  public Schedule dueWithin(Duration duration) {
    return with("dueWithinMs", Clock.toMillis(duration));
  }

  /**
   * Runs the job even if its scheduled time is done.
   *
   * @return the new schedule
   */
  public Schedule rerun() {
    return with("rerun", true);
  }

  /** Returns the fields for a run that starts now. The leader rejects it if its own rules give another offset. */
  Map<String, Object> startingNow() {
    Instant now = Instant.now();
    Schedule run = with("startedAtMs", now.toEpochMilli())
        .with("utcOffsetSeconds", zone.getRules().getOffset(now).getTotalSeconds());
    boolean isRegion = ZoneRulesProvider.getAvailableZoneIds().contains(zone.getId());
    return (isRegion ? run.with("timeZoneRules", ZoneRulesProvider.getVersions(zone.getId()).lastKey()) : run).fields;
  }

  private Schedule with(String field, Object value) {
    Map<String, Object> more = new HashMap<>(fields);
    more.put(field, value);
    return new Schedule(zone, more);
  }
}
