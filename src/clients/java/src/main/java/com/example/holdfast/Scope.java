package com.example.holdfast;

import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.Set;

/**
 * The lifetime of asynchronous work. Closing a scope cancels its timers, its requests and its child scopes, whose
 * callbacks then never run. A {@link Recovery} closes every scope that has a parent, without running its cleanup.
 * Confined to the loop.
 */
final class Scope {
  final Threads threads;

  private final Set<Scope> children = new LinkedHashSet<>();
  private final long epoch;
  private Scope parent;
  private Runnable cleanup;
  private boolean isOpen;

  Scope(Threads threads) {
    this(threads, null);
  }

  private Scope(Threads threads, Scope parent) {
    this.threads = threads;
    this.parent = parent;
    epoch = parent == null ? 0 : threads.recovery.epoch;
    isOpen = parent == null || parent.isOpen();
  }

  Scope child() {
    Scope child = new Scope(threads, this);
    if (isOpen()) {
      children.add(child);
    }
    return child;
  }

  /** Returns a child that runs the cleanup when it closes, which is immediately if this scope is closed. */
  Scope child(Runnable cleanup) {
    Scope child = child();
    if (isOpen()) {
      child.cleanup = cleanup;
    } else {
      cleanup.run();
    }
    return child;
  }

  /** Starts a timer. Closing the result cancels it. */
  Scope after(long delayMs, Runnable task) {
    Scope timer = child();
    if (isOpen()) {
      Loop.Task scheduled = threads.schedule(delayMs, () -> timer.finish(task));
      timer.cleanup = scheduled::cancel;
    }
    return timer;
  }

  /** Lets an open child outlive its parent, and close with another open scope. */
  void moveTo(Scope other) {
    parent.children.remove(this);
    parent = other;
    other.children.add(this);
  }

  /** Closes this scope and then runs the task, unless it is closed already. */
  void finish(Runnable task) {
    if (isOpen()) {
      close();
      task.run();
    }
  }

  boolean isOpen() {
    return isOpen && (parent == null || epoch == threads.recovery.epoch);
  }

  /** Drops the children that a recovery has closed. */
  void prune() {
    children.removeIf(child -> !child.isOpen());
  }

  void close() {
    if (!isOpen()) {
      return;
    }
    isOpen = false;
    if (parent != null) {
      parent.children.remove(this);
    }
    new ArrayList<>(children).forEach(Scope::close);
    if (cleanup != null) {
      cleanup.run();
    }
  }
}
