package com.example.holdfast;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;

/** The rules of {@code holdfast run --once} and {@code --newer}. The cluster decides whether a job is due. */
final class Once {
  /** The highest number that clients in all languages can compare. */
  private static final long NUMBER_MAX = (1L << 53) - 1;

  /** Null with a schedule, whose key comes from the cluster. */
  final String key;

  /** Identifies the job to the cluster: by its key, its number or its schedule. */
  private final Map<String, Object> identity;

  Once(Schedule schedule) {
    key = null;
    identity = Map.of("schedule", schedule.startingNow());
  }

  Once(String key) {
    if (Names.checkUnicode("key", key).isEmpty()) {
      throw new IllegalArgumentException("The key must not be empty.");
    }
    this.key = key;
    identity = Map.of("jobKey", key);
  }

  Once(long number) {
    if (number < 0 || number > NUMBER_MAX) {
      throw new IllegalArgumentException("The number must be between 0 and 2^53 - 1.");
    }
    key = Long.toString(number);
    identity = Map.of("jobNumber", number);
  }

  /** Returns more fields for the acquire. Every host of a monitored job waits for its lock, as a standby. */
  Map<String, Object> standbyFields(LockRequest request) {
    if (key == null) {
      return Map.of("standby", true, "schedule", identity.get("schedule"));
    }
    return request.overdueAfterMs > 0 ? Acquirer.STANDBY : Map.of();
  }

  /** Returns true if the job ran. */
  <E extends Exception> boolean run(Hold hold, WorkRun run, Job<E> job) throws E, InterruptedException {
    String lock = hold.request.firstLock();
    Json started = run.attempt.startOnce(identity);
    hold.jobKey = key == null ? started.string("jobKey") : key;
    hold.notes.update(lock, started.string("note")); // The grant's may be stale if other processes share the hold.
    if (!started.isTrue("due")) {
      run.phase = WorkRun.Phase.SKIPPED;
      return false;
    }
    run.checkMayStart();
    job.run(hold);
    hold.check();
    if (Thread.currentThread().isInterrupted()) {
      run.phase = WorkRun.Phase.CANCELED;
      throw new NotRecordedException("The job under lock \"" + lock + "\" was interrupted, so it was not recorded and "
          + "may run again. A job that finishes regardless must clear the status with Thread.interrupted().");
    }
    run.phase = WorkRun.Phase.RECORDING;
    Map<String, Object> body = new HashMap<>(key == null ? Map.of("jobKey", hold.jobKey) : identity);
    body.putAll(Map.of("outcome", "succeeded", "once", true, "attemptId", run.attempt.id, "lock", lock));
    hold.notes.inTurn(() -> record(hold, body));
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
    Map<String, Object> standby = standbyFields(hold.request).isEmpty() ? Map.of() : Acquirer.STANDBY;
    try (Hold guard = unnamed.acquire(request.waitAtMost(wait), Ownership.HOLD_AND_WAIT, Activity.Kind.LOCK, standby)) {
      run.lacksGuard = false;
      hold.guardWith(guard);
      return run(hold, run, job);
    } finally {
      hold.guardWith(null);
    }
  }

  /** Retries while the hold is valid, and ignores interrupts, because a job that has succeeded must not run again. */
  private static void record(Hold hold, Map<String, Object> body) {
    while (true) {
      try {
        hold.post(":report", body).orThrow();
        return;
      } catch (HoldfastException e) {
        // A rejected token may be replaced. If it is not, renewals fail too, which ends the hold.
        if (!Watch.isTransient(e) && !Set.of("internal", "overloaded", "unauthenticated").contains(e.code())) {
          hold.claim.beforeLateRelease = then -> recordLate(hold, body, then);
          String message = "The job under lock \"" + hold.request.firstLock() + "\" succeeded, but was not recorded";
          throw new NotRecordedException(message + " and may run again: " + e.getMessage(), e);
        }
      }
      Attempt.pauseBeforeRetry();
    }
  }

  /** Records after a lapse, on the loop. The cluster accepts that only if the hold has never ended. */
  private static void recordLate(Hold hold, Map<String, Object> body, Runnable then) {
    Claim claim = hold.claim;
    claim.sendAfterLapse(Request.post("/v1/claims/" + claim.id + ":report", body).session(claim.session), recorded -> {
      if (recorded.isOk()) {
        claim.outcome = Map.of("outcome", "succeeded", "jobKey", hold.jobKey);
      }
      then.run();
    });
  }
}
