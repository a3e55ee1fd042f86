package com.example.holdfast;

import java.util.ArrayList;
import java.util.List;

/** Interrupts the threads that work under one hold, each at most once per registration. Thread-safe. */
final class Interrupter {
  private final List<Target> targets = new ArrayList<>();
  private boolean isClosed;

  private static final class Target {
    final Thread thread = Thread.currentThread();
    boolean isDue;
    /** The thread's interrupt status was set by this class, and not by the application. */
    boolean isOurs;
  }

  synchronized void addCurrentThread() {
    if (isClosed) {
      return;
    }
    Target target = ownTarget();
    if (target == null) {
      target = new Target();
      targets.add(target);
    }
    target.isDue = true;
  }

  /** Allocates nothing. */
  synchronized void interruptAll() {
    for (int i = 0; i < targets.size(); i++) {
      Target target = targets.get(i);
      if (target.isDue) {
        target.isDue = false;
        target.isOurs |= !target.thread.isInterrupted();
        target.thread.interrupt();
      }
    }
  }

  /** Stops interrupting, and clears an interrupt that was sent to the calling thread. Returns false if repeated. */
  synchronized boolean close() {
    Target own = ownTarget();
    if (own != null && own.isOurs) {
      Thread.interrupted();
    }
    targets.clear();
    boolean wasOpen = !isClosed;
    isClosed = true;
    return wasOpen;
  }

  /**
   * Records that the calling thread has thrown InterruptedException, so that a later interrupt is the application's.
   * Returns true if this class had interrupted it.
   */
  synchronized boolean markConsumed() {
    Target own = ownTarget();
    boolean wasOurs = own != null && own.isOurs;
    if (wasOurs) {
      own.isOurs = false;
    }
    return wasOurs;
  }

  synchronized boolean hasInterruptedCaller() {
    Target own = ownTarget();
    return own != null && !own.isDue;
  }

  private Target ownTarget() {
    for (int i = 0; i < targets.size(); i++) {
      if (targets.get(i).thread == Thread.currentThread()) {
        return targets.get(i);
      }
    }
    return null;
  }
}
