package com.example.holdfast;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/** The rules of {@code holdfast run --once} and {@code --newer}. The lock's note records a success. */
final class Once {
  /** The highest number that clients in all languages can compare. */
  private static final long NUMBER_MAX = (1L << 53) - 1;

  /** With a schedule, null until the attempt has started. */
  String note;

  private final boolean isNumbered;
  private Map<String, Object> schedule;
  private Map<String, String> attemptFields = Map.of();

  Once(Schedule schedule) {
    this.schedule = schedule.startingNow();
    isNumbered = false;
  }

  Once(String key) {
    if (Names.checkUnicode("key", key).isEmpty()) {
      throw new IllegalArgumentException("The key must not be empty.");
    }
    note = key;
    isNumbered = false;
  }

  Once(long number) {
    if (number < 0 || number > NUMBER_MAX) {
      throw new IllegalArgumentException("The number must be between 0 and 2^53 - 1.");
    }
    note = Long.toString(number);
    isNumbered = true;
  }

  boolean isMonitored(LockRequest request) {
    return schedule != null || request.overdueAfterMs > 0;
  }

  /** Returns true if the job ran. */
  <E extends Exception> boolean run(Hold hold, WorkRun run, Job<E> job) throws E, InterruptedException {
    String lock = hold.request.firstLock();
    Json started = run.attempt.start(schedule == null ? Map.of("jobKey", note) : Map.of("schedule", schedule));
    attemptFields = run.attempt.ownFields;
    if (schedule != null) {
      note = started.string("jobKey");
      hold.jobKey = note;
    }
    if (!(schedule == null ? reserve(hold, lock) : started.isTrue("due"))) {
      run.phase = WorkRun.Phase.SKIPPED;
      return false;
    }
    hold.check();
    job.run(hold);
    hold.check();
    run.phase = WorkRun.Phase.RECORDING;
    record(hold, lock);
    return true;
  }

  /** All clients of a named holder share the hold, so a guard lock in a private session serializes their jobs. */
  <E extends Exception> boolean runGuarded(Hold hold, WorkRun run, Acquirer unnamed, Job<E> job)
      throws E, InterruptedException {
    LockRequest request = LockRequest.of(hold.request.firstLock() + "#once");
    Duration wait = Duration.ofMillis(hold.request.waitMs);
    if (hold.request.deadlineMs != LockRequest.FOREVER) {
      long leftMs = hold.request.deadlineMs - (Clock.now() - hold.entry.begun);
      request = request.deadline(Duration.ofMillis(Math.max(0, leftMs)));
    }
    run.lacksGuard = true;
    try (Hold guard = unnamed.acquire(
        request.waitAtMost(wait), Ownership.HOLD_AND_WAIT, Activity.Kind.LOCK, isMonitored(hold.request))) {
      run.lacksGuard = false;
      hold.guardWith(guard);
      return run(hold, run, job);
    } finally {
      hold.guardWith(null);
    }
  }

  /** Returns true if the job is due. It has then reserved the space to record its success. */
  private boolean reserve(Hold hold, String lock) {
    // Read first, so that a finished job is skipped even if no space is left for notes.
    if (!isDueAfter(hold.notes.fetch(lock))) {
      return false;
    }
    Json reserved = hold.post(":reserve-note", Map.of("lock", lock, "note", note, "once", !isNumbered)).orThrow();
    return !reserved.isTrue("done") && isDueAfter(reserved.string("note"));
  }

  /** Makes the record count as the attempt's success. */
  private Map<String, Object> withAttempt(String field, Object value) {
    Map<String, Object> fields = new HashMap<>(attemptFields);
    fields.put(field, value);
    return fields;
  }

  private boolean isDueAfter(String last) {
    if (!isNumbered || last.isEmpty()) {
      // Only the cluster can tell a recorded key from a progress note with the same text.
      return true;
    } else if (!isNumber(last)) {
      String message = "The lock's note is \"" + last + "\", which is not a number. Remove it with writeNote(\"\").";
      throw new HoldfastException("invalid", "", message, null);
    }
    return Long.parseLong(last) < Long.parseLong(note);
  }

  /** Retries while the hold is valid, and ignores interrupts, because a job that has succeeded must not run again. */
  private void record(Hold hold, String lock) {
    while (true) {
      try {
        write(hold, lock);
        return;
      } catch (HoldfastException e) {
        // A rejected token may be replaced. If it is not, renewals fail too, which ends the hold.
        if (!Watch.isTransient(e) && !Set.of("internal", "overloaded", "unauthenticated").contains(e.code())) {
          hold.claim.afterRecord = then -> recordLate(hold.claim, lock, hold.claim.grant.number("revision"), then);
          String message = "The job under lock \"" + lock + "\" succeeded, but was not recorded and may run again: ";
          throw new NotRecordedException(message + e.getMessage(), e);
        }
      }
      long resumeNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(Call.RETRY_MS);
      Threads.waitUninterruptibly(resumeNanos, TimeUnit.NANOSECONDS::sleep);
    }
  }

  /** Never lowers a recorded number. */
  private void write(Hold hold, String lock) {
    if (!isNumbered) {
      hold.notes.write(lock, note, withAttempt("once", true)).orThrow();
      return;
    }
    Response written;
    do {
      String current = hold.notes.fetch(lock);
      written = hold.notes.write(lock, noteAfter(current), withAttempt("replaces", current));
    } while (written.hasCode("note-changed"));
    written.orThrow();
  }

  /** Records after a lapse, on the loop. The cluster accepts that only if the hold has never ended. */
  private void recordLate(Claim claim, String lock, long seen, Runnable then) {
    claim.sendAfterLapse(Request.lock(lock), found -> {
      if (!found.isOk()) {
        then.run();
        return;
      }
      String current = found.body.string("note");
      Map<String, Object> body = new HashMap<>(Map.of("lock", lock, "note", noteAfter(current), "seen", seen));
      body.putAll(isNumbered ? withAttempt("replaces", current) : withAttempt("once", true));
      claim.sendAfterLapse(Request.post("/v1/claims/" + claim.id + ":note", body).session(claim.session), written -> {
        if (written.hasCode("note-conflict", "note-changed")) {
          recordLate(claim, lock, Math.max(seen, written.body.get("claim").number("revision")), then);
          return;
        }
        if (written.isOk()) {
          claim.outcome = Map.of("outcome", "succeeded", "jobKey", note);
        }
        then.run();
      });
    });
  }

  private String noteAfter(String current) {
    return isNumber(current) && !isDueAfter(current) ? current : note;
  }

  private static boolean isNumber(String text) {
    return text.matches("\\d{1,16}") && Long.parseLong(text) <= NUMBER_MAX;
  }
}
