package com.example.holdfast;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Collectors;

/**
 * One worker of {@link Holdfast#divide}. Each key is an election that only its assigned worker enters, so workers that
 * disagree about the assignment lose time, but never run a key twice. docs/internals/divide.md describes it.
 */
final class Division {
  /** Changes within this time cause one rebalance. */
  private static final long SETTLE_MS = 500;
  /** A rebalance starts this many keys, or as many as are running. A fleet's first workers soon lose most keys. */
  private static final int STARTS_MIN = 128;
  private static final long BACKOFF_MIN_MS = 500;
  private static final long BACKOFF_MAX_MS = 16_000;

  private final Acquirer acquirer;
  private final Cluster cluster;
  private final String name;
  private final Keys source;
  private final KeyJob job;

  // The other fields are guarded by this object.
  private final Set<Thread> parts = new HashSet<>();
  /** The thread of each key that is awaited, running or stopping. */
  private final Map<String, Thread> running = new HashMap<>();
  private Map<String, Long> keys = Map.of();
  private Set<String> assigned = Set.of();
  private Set<Long> workers = Set.of();
  /** 0 while this client is not a worker. */
  private long self;
  private boolean hasChanged;
  private boolean isOver;
  private Throwable failure;

  private interface Part {
    void run() throws Exception;
  }

  Division(Acquirer acquirer, String name, Keys source, KeyJob job) {
    if (acquirer.sessions.named != null) {
      throw new IllegalStateException("All clients of a named holder would get each key. Use a client without as().");
    }
    this.acquirer = acquirer;
    this.name = name;
    this.source = source;
    this.job = Objects.requireNonNull(job);
    cluster = acquirer.sessions.cluster;
  }

  synchronized void run() throws InterruptedException, ExecutionException {
    cluster.activity.pause(0);
    try {
      startPart(() -> cluster.activity.pause(Long.MAX_VALUE)); // Ends at a shutdown, even without the first keys.
      startPart(this::refresh);
      while (!isOver) {
        wait();
      }
    } catch (InterruptedException e) {
      stop(true);
      throw e;
    }
    // A shutdown interrupts the jobs itself, after the run-once jobs inside them.
    stop(failure != null);
    if (failure instanceof HoldfastException) {
      throw ((HoldfastException) failure).copy();
    } else if (failure != null) {
      throw new ExecutionException(failure);
    }
  }

  /** Returns when all threads have finished. */
  private void stop(boolean stopsJobs) {
    isOver = true;
    parts.forEach(Thread::interrupt);
    if (stopsJobs) {
      running.values().forEach(Thread::interrupt);
    }
    Threads.waitUninterruptibly(0, unlimited -> {
      while (!parts.isEmpty() || !running.isEmpty()) {
        wait();
      }
    });
  }

  /** A part that ends stops all others. */
  private synchronized void startPart(Part part) {
    if (isOver) {
      return;
    }
    Thread thread = cluster.threads.create("holdfast-divide", () -> {
      Throwable error = null;
      try {
        part.run();
      } catch (Throwable e) {
        error = e;
      }
      endPart(error);
    });
    thread.start();
    parts.add(thread);
  }

  private synchronized void endPart(Throwable error) {
    if (!isOver && !isClosed(error)) {
      failure = error;
    }
    isOver = true;
    parts.remove(Thread.currentThread());
    notifyAll();
  }

  private synchronized void change(Runnable apply) {
    apply.run();
    hasChanged = true;
    notifyAll();
  }

  /** Starts the other parts once it has the first keys. */
  private void refresh() throws Exception {
    setKeys(Set.copyOf(source.source.call()));
    startPart(this::join);
    startPart(this::watch);
    startPart(this::rebalance);
    while (isOpen()) {
      cluster.activity.pause(source.refreshMs);
      try {
        setKeys(Set.copyOf(source.source.call()));
      } catch (Exception e) {
        report(null, e);
      }
    }
  }

  private synchronized boolean isOpen() {
    return !isOver;
  }

  private synchronized boolean isAssigned(String key) {
    return !isOver && assigned.contains(key);
  }

  private synchronized void setKeys(Set<String> next) {
    if (!next.equals(keys.keySet())) {
      change(() -> keys = Assignment.placeKeys(next));
    }
  }

  /** Leaves as soon as it is stopped, so that the successors queue while the jobs finish. */
  private void join() throws InterruptedException, ExecutionException {
    LockRequest request = LockRequest.of(Resource.shared(Assignment.workersLockOf(name))).lockDelay(Duration.ZERO);
    new Campaign(acquirer, request, hold -> {
      change(() -> self = hold.fence());
      try {
        Thread.sleep(Long.MAX_VALUE);
      } finally {
        change(() -> self = 0);
      }
    }).run();
  }

  /** Reads the workers once, and then follows the changes. Reading them after each change would flood the leader. */
  private void watch() throws InterruptedException {
    String lock = Assignment.workersLockOf(name);
    while (true) {
      try {
        Holders holders = Holders.read(acquirer.sessions, lock);
        change(() -> workers = holders.stream().map(Holder::fence).collect(Collectors.toCollection(HashSet::new)));
        new Watch(acquirer.sessions).changes(lock, holders.revision(), each -> handleChange(lock, each));
      } catch (HoldfastException e) {
        if (!Watch.isTransient(e)) {
          throw e;
        }
      }
      cluster.activity.pause(SETTLE_MS);
    }
  }

  private void handleChange(String lock, Change each) {
    if (each.state().equals("missed")) {
      throw new UnavailableException("Changes were missed, so the workers must be read again.", null);
    } else if (each.state().equals("held") && each.names().contains(lock)) {
      change(() -> workers.add(each.fence()));
    } else if (each.fence() != 0 && each.names().contains(lock)) {
      change(() -> workers.remove(each.fence()));
    }
  }

  private void rebalance() throws InterruptedException {
    while (true) {
      synchronized (this) {
        while (!hasChanged) {
          wait();
        }
      }
      cluster.activity.pause(SETTLE_MS);
      synchronized (this) {
        Set<String> before = assigned;
        assigned = ownKeys();
        before.stream().filter(key -> !assigned.contains(key)).map(running::get).filter(Objects::nonNull)
            .forEach(Thread::interrupt);
        List<String> gained = assigned.stream().filter(key -> !running.containsKey(key)).collect(Collectors.toList());
        int startsMax = Math.max(STARTS_MIN, assigned.size() - gained.size());
        gained.stream().limit(startsMax).forEach(this::maybeStart);
        hasChanged = gained.size() > startsMax;
      }
    }
  }

  private Set<String> ownKeys() {
    // Until its watch shows this worker, it may lack many earlier ones too, and would claim too many keys.
    if (!workers.contains(self)) {
      return Set.of();
    }
    Map<String, Long> assignment = Assignment.assign(workers, keys);
    return keys.keySet().stream().filter(key -> assignment.get(key) == self).collect(Collectors.toSet());
  }

  /** A key that comes back while its job is stopping starts again only afterwards. */
  private void maybeStart(String key) {
    if (isOver || !assigned.contains(key) || running.containsKey(key)) {
      return;
    }
    Thread thread = cluster.threads.create("holdfast-key", () -> {
      try {
        runUntilStopped(key);
      } catch (InterruptedException e) {
        // The key has moved.
      } catch (Throwable e) {
        endPart(e);
      }
      endKey(key);
    });
    thread.start();
    running.put(key, thread);
  }

  private synchronized void endKey(String key) {
    running.remove(key);
    notifyAll();
    maybeStart(key);
  }

  private void runUntilStopped(String key) throws InterruptedException {
    LockRequest request = source.options.apply(LockRequest.of(Assignment.keyLockOf(name, key)));
    // The error listener may have swallowed the interrupt.
    for (long pauseMs = BACKOFF_MIN_MS; isAssigned(key); pauseMs = Math.min(2 * pauseMs, BACKOFF_MAX_MS)) {
      long begun = Clock.now();
      try {
        new Campaign(acquirer, request, hold -> job.run(key, hold)).run();
        pauseMs = BACKOFF_MIN_MS;
      } catch (ExecutionException | HoldfastException e) {
        cluster.activity.pause(0);
        report(key, e instanceof ExecutionException ? e.getCause() : e);
        pauseMs = Clock.now() - begun > BACKOFF_MAX_MS ? BACKOFF_MIN_MS : pauseMs;
      }
      cluster.activity.pause(ThreadLocalRandom.current().nextLong(pauseMs / 2, pauseMs));
    }
  }

  private void report(String key, Throwable error) {
    if (!isOpen()) {
      return;
    }
    try {
      if (source.errorListener == null) {
        String what = key == null ? "listing the keys" : "the key \"" + key + "\"";
        Threads.log(Level.WARNING, "divide \"" + name + "\": " + what + " failed, retrying", error);
      } else {
        source.errorListener.accept(key, error);
      }
    } catch (RuntimeException e) {
      Threads.log(Level.WARNING, "The error listener failed", e);
    }
  }

  private static boolean isClosed(Throwable error) {
    return error instanceof HoldfastException && ((HoldfastException) error).code().equals("closed");
  }
}
