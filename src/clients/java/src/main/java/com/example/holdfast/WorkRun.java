package com.example.holdfast;

import java.util.Map;

/** One run of a function under a hold: decides its outcome. Not for the loop. */
final class WorkRun {
  Phase phase = Phase.WORKING;
  /** Set if the client has interrupted the job together with its {@link Term}. */
  LockLostException interruption;
  /** The job has not been granted its guard lock, so there is no attempt to report. */
  boolean lacksGuard;

  final Attempt attempt;

  private final Hold hold;

  /** {@code RECORDING} means that the work has succeeded under a valid hold. */
  enum Phase { WORKING, SKIPPED, RECORDING }

  WorkRun(Hold hold) {
    this.hold = hold;
    attempt = new Attempt(hold);
  }

  /** The loss and the error may be null. */
  static Map<String, String> outcomeOf(Phase phase, LockLostException loss, Throwable error) {
    if (phase == Phase.SKIPPED) {
      return Map.of("outcome", "skipped");
    } else if (loss == null || phase == Phase.RECORDING && error == null) {
      return Map.of("outcome", error == null ? "succeeded" : "failed");
    } else if (phase == Phase.RECORDING || loss.termination == null) {
      return Map.of("outcome", "lost");
    }
    return Map.of("outcome", "terminated", "cause", loss.termination);
  }

  /** A leader that is stopped may throw anything. */
  static boolean hasTermFailed(boolean hasThrown, boolean isHeld, boolean isAskedToStop) {
    return hasThrown && isHeld && !isAskedToStop;
  }

  /** Throws only if the hold is lost. A run-once job starts its attempt itself, once it has its guard lock. */
  void start() {
    attempt.start(Map.of());
  }

  void end(Throwable error) {
    hold.callOutcome =
        attempt.hasStartFailed ? CallEvent.outcomeWithoutGrant(error) : outcomeOf(phase, null, error).get("outcome");
    if (lacksGuard) {
      return;
    }
    LockLostException loss = hold.loss();
    attempt.end(outcomeOf(phase, loss != null ? loss : interruption, error), error);
  }
}
