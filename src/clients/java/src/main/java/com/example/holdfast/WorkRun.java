package com.example.holdfast;

import java.util.Map;
import java.util.concurrent.CompletionStage;

/** One run of a function under a hold: decides its outcome. Not for the loop. */
final class WorkRun {
  Phase phase = Phase.WORKING;
  /** Set if the client has interrupted the job together with its {@link Term}. */
  LockLostException interruption;
  /** The job has not been granted its guard lock, so there is no attempt to report. */
  boolean lacksGuard;

  final Attempt attempt;

  private final Hold hold;

  /**
   * {@code CANCELED} means that a job has returned although its caller had canceled it, and {@code RECORDING} that it
   * has succeeded under a valid hold.
   */
  enum Phase { WORKING, SKIPPED, CANCELED, RECORDING }

  WorkRun(Hold hold) {
    this.hold = hold;
    attempt = new Attempt(hold);
  }

  /** The loss and the error may be null. */
  static Map<String, String> outcomeOf(Phase phase, LockLostException loss, Throwable error) {
    if (phase == Phase.SKIPPED) {
      return Map.of("outcome", "skipped");
    } else if (phase == Phase.CANCELED && loss == null) {
      return Map.of("outcome", "terminated");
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

  /** Runs work that is not a run-once job, and may be a monitored one. */
  <T, E extends Exception> T run(Work<T, E> work) throws E, InterruptedException {
    if (hold.request.overdueAfterMs == 0) {
      return checkFinished(work.run(hold));
    }
    attempt.startMonitored();
    checkMayStart();
    T result = checkFinished(work.run(hold));
    if (Thread.currentThread().isInterrupted()) {
      phase = Phase.CANCELED;
    }
    return result;
  }

  private static <T> T checkFinished(T result) {
    if (result instanceof CompletionStage && !((CompletionStage<?>) result).toCompletableFuture().isDone()) {
      throw new IllegalArgumentException(
          "The work returned an unfinished stage, which continues without the lock. Use withLockAsync.");
    }
    return result;
  }

  /** Throws if the hold was lost, or the thread interrupted, while the attempt was starting. */
  void checkMayStart() throws InterruptedException {
    hold.check();
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
  }

  void end(Throwable error) {
    if (attempt.hasStartFailed) {
      hold.callOutcome = CallEvent.outcomeWithoutGrant(error);
      phase = error instanceof NotAcquiredException ? Phase.SKIPPED : phase; // It is superseded.
    } else {
      hold.callOutcome = phase == Phase.SKIPPED ? "skipped" : error == null ? "succeeded" : "failed";
    }
    if (lacksGuard) {
      return;
    }
    LockLostException loss = hold.loss();
    attempt.end(outcomeOf(phase, loss != null ? loss : interruption, error), error);
  }
}
