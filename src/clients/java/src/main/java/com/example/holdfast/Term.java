package com.example.holdfast;

import java.util.concurrent.FutureTask;

/**
 * One period of leadership. Interrupting the leader also interrupts a run-once job on its thread, so a shutdown delays
 * the stop for a job that is already running. A job that is interrupted after all is not recorded. Thread-safe.
 */
final class Term {
  private static final ThreadLocal<Term> CURRENT = new ThreadLocal<>();

  private final Hold hold;
  private final FutureTask<Void> task;
  private int jobs;
  private boolean isStopDue;
  private boolean isStopped;

  /** Spans a job's call, from before the acquire until after the release. Does nothing outside a term. */
  static final class JobCall implements AutoCloseable {
    private final Term term = CURRENT.get();
    /** A leader may run a job while it cleans up, after its interrupt. */
    private final boolean isExposed = term != null && term.interruption() == null;
    private boolean delaysStop;

    <E extends Exception> Job<E> protect(Job<E> job, WorkRun run) {
      if (!isExposed) {
        return job;
      }
      delaysStop = term.beginJob();
      return hold -> {
        try {
          job.run(hold);
        } finally {
          run.interruption = term.interruption();
        }
        if (run.interruption != null) {
          hold.check();
          throw new InterruptedException("The job was interrupted together with its leader, and stays due.");
        }
      };
    }

    @Override
    public void close() {
      if (delaysStop) {
        term.endJob();
      }
    }
  }

  Term(Hold hold, FutureTask<Void> task) {
    this.hold = hold;
    this.task = task;
  }

  /** The calling thread must end with the term. */
  void run() {
    CURRENT.set(this);
    task.run();
  }

  synchronized void stopAfterJobs() {
    isStopDue = true;
    if (jobs == 0) {
      stop();
    }
  }

  synchronized void stop() {
    isStopped = true;
    task.cancel(true);
  }

  private synchronized boolean beginJob() {
    jobs += isStopDue ? 0 : 1;
    return !isStopDue;
  }

  private synchronized void endJob() {
    if (--jobs == 0 && isStopDue) {
      stop();
    }
  }

  /** Returns why the client has interrupted the leader, or null. Only for the leader's thread. */
  private synchronized LockLostException interruption() {
    if (isStopped) {
      return LockLostException.of(hold.request.toString(), "the client is shutting down", HoldfastException.closed());
    }
    return hold.hasInterruptedCaller() ? hold.loss() : null;
  }
}
