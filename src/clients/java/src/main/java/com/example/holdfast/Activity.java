package com.example.holdfast;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * The acquiring calls of one client, each from before its request until after its release. Decides which are admitted
 * during a shutdown, and which a {@link Closer} waits for. Thread-safe.
 */
final class Activity {
  /** How often a wait checks for threads that have died or are exiting. */
  private static final long POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  private final Set<Entry> entries = new HashSet<>();
  /** The number of holds under which each thread works. */
  private final Map<Thread, Integer> working = new HashMap<>();
  /** Those holds, without leaders' terms. */
  private final Map<Thread, List<Entry>> holding = new HashMap<>();
  private final CountDownLatch stopping = new CountDownLatch(1);
  private boolean isClosed;
  /** Runs when the last entry ends. */
  private Runnable deferred;

  enum Kind {
    /** Any thread may release it. */
    HOLD,
    /** Only its own thread releases it. */
    LOCK,
    /** The client runs a function under it. */
    FUNCTION,
    /** Like a function, but a shutdown always stops it. */
    CAMPAIGN;

    boolean runsFunction() {
      return this == FUNCTION || this == CAMPAIGN;
    }
  }

  final class Entry {
    final Kind kind;
    final long begun = Clock.now();
    /** Its thread works under a hold that is not a leader's term. */
    final boolean isInHold;
    /** The claims of the holds that it is certainly nested in. Its thread may have passed a plain hold on. */
    final List<Claim> enclosing = new ArrayList<>();
    /** Those of them whose own thread this call blocks. The others may end before it does. */
    final List<Claim> blocked = new ArrayList<>();
    /** Null until the grant. */
    volatile Claim claim;
    /** Null unless a leader works under the hold. */
    volatile Term term;

    /** Null for a release. */
    private final LockRequest request;
    /** The threads that are running a task from {@link Hold#wrap}. */
    private final List<Thread> helpers = new ArrayList<>();
    private final boolean isNested;
    /** A thread that passes overlapping holds to workers would otherwise keep a shutdown from ever finishing. */
    private final boolean admitsNested;
    /** The thread that waits for the hold or works under it, or null. */
    private volatile Thread thread;
    private boolean isWorking;
    private Runnable stop;

    private Entry(Kind kind, Thread thread, LockRequest request) {
      this.request = request;
      this.kind = kind;
      this.thread = thread;
      isNested = kind != Kind.CAMPAIGN && isNested();
      isInHold = isNested && holding.containsKey(Thread.currentThread());
      for (Entry outer : isInHold ? holding.get(Thread.currentThread()) : List.<Entry>of()) {
        if (outer.claim != null && (outer.kind != Kind.HOLD || outer.helpers.contains(Thread.currentThread()))) {
          enclosing.add(outer.claim);
          if (thread != null && thread == outer.thread) {
            blocked.add(outer.claim);
          }
        }
      }
      admitsNested = kind != Kind.HOLD || stopping.getCount() > 0;
    }

    /** Records which thread now works under the hold, so that its calls count as nested. It may be null. */
    void workOn(Thread next) {
      synchronized (Activity.this) {
        if (isWorking) {
          endWork(thread);
        }
        isWorking = next != null && admitsNested && entries.contains(this);
        if (isWorking) {
          beginWork(next);
        }
        thread = next;
      }
    }

    void addHelper() {
      synchronized (Activity.this) {
        if (entries.contains(this)) {
          helpers.add(Thread.currentThread());
          beginWork(Thread.currentThread());
        }
      }
    }

    void removeHelper() {
      synchronized (Activity.this) {
        if (helpers.remove(Thread.currentThread())) {
          endWork(Thread.currentThread());
        }
      }
    }

    /** Sets what a shutdown does to this call, unless it is nested. Runs it now if the shutdown has begun. */
    void onShutdown(Runnable action) {
      synchronized (Activity.this) {
        if (isNested || stopping.getCount() > 0) {
          stop = isNested ? null : action;
          return;
        }
      }
      action.run();
    }

    /** A lost hold may never be closed, so only its function delays a later shutdown. Safe on the loop. */
    void handleLoss() {
      synchronized (Activity.this) {
        if (!isClosed && !kind.runsFunction()) {
          remove();
        }
      }
    }

    /** May finish closing the client, so it must not run on the loop. It is idempotent. */
    void end() {
      Runnable last;
      synchronized (Activity.this) {
        last = remove() && entries.isEmpty() ? deferred : null;
      }
      if (last != null) {
        last.run();
      }
    }

    private void beginWork(Thread worker) {
      working.merge(worker, 1, Integer::sum);
      if (kind != Kind.CAMPAIGN) {
        holding.computeIfAbsent(worker, key -> new ArrayList<>()).add(this);
      }
    }

    private void endWork(Thread worker) {
      working.computeIfPresent(worker, (key, count) -> count > 1 ? count - 1 : null);
      if (kind != Kind.CAMPAIGN) {
        holding.computeIfPresent(worker, (key, holds) -> holds.remove(this) && holds.isEmpty() ? null : holds);
      }
    }

    private boolean remove() {
      workOn(null);
      while (!helpers.isEmpty()) {
        endWork(helpers.remove(helpers.size() - 1));
      }
      if (stopping.getCount() == 0) {
        Activity.this.notifyAll();
      }
      return entries.remove(this);
    }
  }

  /** The thread may be null. A call that will be rejected does not count, or its retries could starve a shutdown. */
  synchronized Entry begin(Kind kind, Thread thread, LockRequest request) {
    Entry entry = new Entry(kind, thread, request);
    if (entry.isNested || stopping.getCount() > 0) {
      entries.add(entry);
    }
    return entry;
  }

  /** Counts a release that has no hold of its own. A shutdown admits it and waits for it. */
  synchronized Entry beginRelease() {
    Entry entry = new Entry(Kind.HOLD, null, null);
    if (!isClosed) {
      entries.add(entry);
    }
    return entry;
  }

  /** Counts a release that continues in the background. A close does not wait for it. Safe on the loop. */
  void delayShutdownUntil(CompletableFuture<?> released) {
    released.thenRun(beginRelease()::handleLoss);
  }

  /** Returns true if the calling thread works under a hold. */
  synchronized boolean isNested() {
    return working.containsKey(Thread.currentThread());
  }

  /** Returns true if a hold cannot be released while the calling thread waits. */
  synchronized boolean dependsOnCurrentThread() {
    return entries.stream().anyMatch(entry -> entry.kind != Kind.HOLD && entry.thread == Thread.currentThread());
  }

  synchronized boolean isIdle() {
    return entries.isEmpty();
  }

  /** Pauses between retries. Throws as soon as the client is closed or shuts down. */
  void pause(long ms) throws InterruptedException {
    if (stopping.await(ms, TimeUnit.MILLISECONDS)) {
      throw HoldfastException.closed();
    }
  }

  void beginShutdown() {
    List<Runnable> actions = new ArrayList<>();
    synchronized (this) {
      stopping.countDown();
      for (Entry entry : entries) {
        if (entry.stop != null) {
          actions.add(entry.stop);
          entry.stop = null;
        }
      }
    }
    actions.forEach(Runnable::run);
  }

  synchronized List<Term> terms() {
    return entries.stream().map(entry -> entry.term).filter(term -> term != null).collect(Collectors.toList());
  }

  /** Describes the holds without a function that other live threads have acquired. */
  synchronized List<String> describeOpenHolds() {
    return entries.stream()
        .filter(entry -> !entry.kind.runsFunction() && entry.claim != null)
        .map(entry -> "Lock \"" + entry.request + "\""
            + (entry.thread == null ? "" : " of thread \"" + entry.thread.getName() + "\""))
        .collect(Collectors.toList());
  }

  synchronized void beginClose() {
    isClosed = true;
    stopping.countDown();
    notifyAll();
  }

  /** Waits for every hold, except those whose thread is exiting the JVM. Returns early after a close. */
  void awaitDrained(long deadlineNanos) {
    awaitNone(deadlineNanos, entry -> !isClosed && (entry.kind == Kind.HOLD || !isExiting(entry.thread)));
  }

  void awaitOtherThreads(long deadlineNanos) {
    awaitNone(deadlineNanos, entry -> entry.thread != Thread.currentThread() && !isUnattended(entry));
  }

  /** Returns false if no work runs. Otherwise the last entry to end runs the action. */
  synchronized boolean defer(Runnable action) {
    dropUnattended();
    deferred = entries.isEmpty() ? null : action;
    return deferred != null;
  }

  private synchronized void awaitNone(long deadlineNanos, Predicate<Entry> isPending) {
    while (deadlineNanos - System.nanoTime() > 0 && entries.stream().anyMatch(isPending)) {
      Threads.waitUninterruptibly(
          deadlineNanos, nanos -> TimeUnit.NANOSECONDS.timedWait(this, Math.min(nanos, POLL_NANOS)));
    }
  }

  private void dropUnattended() {
    List.copyOf(entries).stream().filter(entry -> isUnattended(entry) && !mayBeInUse(entry)).forEach(Entry::remove);
  }

  /** Any thread may be working under a plain hold. Closing releases nothing of a named holder. */
  private static boolean mayBeInUse(Entry entry) {
    return entry.kind == Kind.HOLD && entry.claim != null && entry.claim.session.client.named == null;
  }

  /** Returns true for a hold without a function, unless another thread that can still run has acquired it. */
  private static boolean isUnattended(Entry entry) {
    Thread thread = entry.thread;
    return !entry.kind.runsFunction()
        && (thread == null || thread == Thread.currentThread() || !thread.isAlive() || isExiting(thread));
  }

  static boolean isJvmExiting() {
    return Thread.getAllStackTraces().keySet().stream().anyMatch(Activity::isExiting);
  }

  /** A thread in System.exit waits for the shutdown hooks, and never returns. */
  private static boolean isExiting(Thread thread) {
    return thread != null
        && Arrays.stream(thread.getStackTrace()).anyMatch(frame -> frame.getClassName().equals("java.lang.Shutdown"));
  }
}
