package com.example.holdfast;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * A granted lock, set of permits, or atomic multi-lock acquisition. It is thread-safe, and any thread may close it.
 *
 * <p>A hold can be lost, for example when the client cannot reach the cluster for a whole lease. {@link #lost},
 * {@link #check} and {@link #interruptOnLoss} report that. Close a lost hold too, once the work has stopped: the next
 * holder then waits less.
 */
public final class Hold implements AutoCloseable {
  final Claim claim;
  final LockRequest request;
  final Notes notes;
  final Activity.Entry entry;
  /** What a call that runs a function reports after the release, unless the hold is lost. */
  volatile String callOutcome = "cancelled";
  /** Null outside a run-once job. */
  volatile String jobKey;

  private final Events events;
  private final Cluster cluster;
  private final LossNotifier notifier;
  /** While set, losing that hold loses this one. See {@link Once}. */
  private volatile Hold guard;

  private Hold(Claim claim, LockRequest request, Events events, Activity.Entry entry, LossNotifier notifier) {
    this.claim = claim;
    this.request = request;
    this.events = events;
    this.entry = entry;
    this.notifier = notifier;
    cluster = claim.session.cluster;
    notes = new Notes(this);
  }

  static Hold create(Claim claim, LockRequest request, Events events, Activity.Entry entry) {
    Hold hold = new Hold(claim, request, events, entry, new LossNotifier(claim, events, entry));
    events.granted(claim.grant.number("fence"));
    hold.notifier.start();
    if (!entry.kind.runsFunction()) {
      events.finished("acquired");
    }
    return hold;
  }

  /**
   * Returns the fencing token, which increases with every grant. Send it with each write that the lock protects, so
   * that the resource can reject a stale holder.
   *
   * @return the token
   */
  public long fence() {
    return claim.grant.number("fence");
  }

  /**
   * Identifies this grant to a resource, which can check it with the cluster or with a
   * {@link com.example.holdfast.fencing.FencingGuard}.
   *
   * @return the sequencer of the first resource
   */
  public String sequencer() {
    return request.resources.get(0).viewIn(claim.grant).string("sequencer");
  }

  /**
   * Returns the sequencer of each resource.
   *
   * @return the sequencers by name
   */
  public Map<String, String> sequencers() {
    return sequencersIn(claim.grant);
  }

  /**
   * Has a secured cluster sign the sequencers, for a resource that cannot trust its clients.
   *
   * @return the signed sequencers by name
   */
  public Map<String, String> signedSequencers() {
    return sequencersIn(post(":sign", Map.of()).orThrow());
  }

  /**
   * Returns the numbers of permits that were requested {@linkplain Resource#withSlots with slots}.
   *
   * @return numbers that no other current holder has
   */
  public List<Integer> slots() {
    return request.resources.stream()
        .flatMap(resource -> resource.viewIn(claim.grant).list("slots").stream())
        .map(slot -> (int) slot.number())
        .collect(Collectors.toUnmodifiableList());
  }

  /**
   * Returns the key of the job that runs under this hold. With a {@link Schedule}, it is the scheduled time.
   *
   * @return a key such as {@code 2027-01-04T03:00:00Z}, or an empty string outside a run-once job
   */
  public String jobKey() {
    return jobKey == null ? "" : jobKey;
  }

  /**
   * Returns the note that the previous holder left on the first lock, or the last one written through this hold.
   *
   * @return the note, or an empty string
   */
  public String note() {
    return note(request.firstLock());
  }

  /**
   * Returns the note of one of several locks.
   *
   * @param lock the lock's name
   * @return the note, or an empty string
   */
  public String note(String lock) {
    return notes.get(Names.normalize(lock));
  }

  /**
   * Replaces the note of the first lock, which must be held exclusively. The next holder receives it.
   *
   * @param note the note; an empty string removes it
   * @throws LockLostException if the hold was lost
   */
  public void writeNote(String note) {
    writeNote(request.firstLock(), note);
  }

  /**
   * Replaces the note of one of several locks.
   *
   * @param lock the lock's name
   * @param note the note; an empty string removes it
   * @throws LockLostException if the hold was lost
   */
  public void writeNote(String lock, String note) {
    notes.write(Names.normalize(lock), Names.checkUnicode("note", note));
  }

  /**
   * Tests whether the hold can be relied on. It reads the clock, so it is correct right after the process was paused.
   *
   * @return false if the hold was lost or closed
   */
  public boolean isValid() {
    return loss() == null && !claim.ended.isDone();
  }

  /**
   * Throws unless the hold {@linkplain #isValid is valid}. Call it before an irreversible step.
   *
   * @throws LockLostException if the hold was lost
   * @throws IllegalStateException if the hold was closed
   */
  public void check() {
    if (!isValid()) {
      LockLostException loss = loss();
      throw loss != null ? loss.copy() : new IllegalStateException("Lock \"" + request + "\" was released.");
    }
  }

  /**
   * Reports a loss. Dependent actions may block; they delay neither renewals nor other notifications.
   *
   * @return a future that completes with the loss, or is canceled when a valid hold is closed
   */
  public CompletableFuture<LockLostException> lost() {
    return notifier.lost;
  }

  /**
   * Reports a revoke with a grace period, during which the hold stays valid. The client learns of it with its next
   * renewal.
   *
   * @return the revocation, or an empty value if there is none
   */
  public Optional<Revocation> revocation() {
    return Optional.ofNullable(claim.revocation);
  }

  /**
   * Interrupts the calling thread when the hold is lost, or now if it already is. No interrupt is sent once
   * {@link #close} has been called, and closing on this thread clears one that was sent, so its next task is safe.
   *
   * @return this hold
   */
  public Hold interruptOnLoss() {
    notifier.interrupter.addCurrentThread();
    if (loss() != null) {
      notifier.interrupter.interruptAll();
    }
    return this;
  }

  /**
   * Marks a task for another thread as work under this hold, so that a shutdown still serves its calls while the hold
   * lasts: {@code pool.submit(hold.wrap(task))}.
   *
   * @param <T> the result's type
   * @param task the task
   * @return a task that any thread may run
   */
  public <T> Callable<T> wrap(Callable<T> task) {
    return () -> {
      entry.addHelper();
      try {
        return task.call();
      } finally {
        entry.removeHelper();
      }
    };
  }

  /**
   * Releases the hold, and waits for the cluster's confirmation, even if the thread is interrupted. If no node responds
   * within the client's timeout, it logs a warning and returns, and the client keeps retrying. It is idempotent.
   *
   * @throws LockLostException if the hold had been lost
   */
  @Override
  public void close() {
    if (!notifier.interrupter.close()) {
      return;
    }
    try {
      reportEnd(Threads.awaitUninterruptibly(startRelease()));
    } finally {
      if (!entry.kind.runsFunction()) {
        entry.end();
      }
    }
  }

  /** Like {@link #close} for a function's hold, but blocks no thread. Calls back with what that would throw, or null. */
  void closeThen(Consumer<Throwable> then) {
    if (!notifier.interrupter.close()) {
      then.accept(null);
      return;
    }
    Threads threads = cluster.threads;
    threads.when(startRelease(), unconfirmed -> threads.callBack(() -> {
      Throwable failure = null;
      try {
        reportEnd(unconfirmed);
      } catch (RuntimeException | Error e) {
        failure = e;
      }
      then.accept(failure);
    }));
  }

  private CompletableFuture<HoldfastException> startRelease() {
    try {
      loss();
      claim.ended.complete(null);
      return release();
    } catch (Error e) { // The release may not have started, so the session must not keep renewing the lock.
      cluster.threads.fail(e);
      throw e;
    }
  }

  private void reportEnd(HoldfastException unconfirmed) {
    CompletableFuture<LockLostException> lost = notifier.lost;
    HoldfastException error = loss() != null ? loss() : unconfirmed;
    events.ended(error);
    events.finished(error instanceof LockLostException ? "lost" : callOutcome);
    if (error instanceof LockLostException) {
      if (!lost.isDone()) {
        cluster.threads.callBack(() -> lost.complete((LockLostException) error));
      }
      throw error.copy();
    }
    lost.cancel(false);
  }

  @Override
  public String toString() {
    return request + " (fence " + fence() + ")";
  }

  String claimId() {
    return claim.grant.string("claimId");
  }

  /** Returns the loss in place of the exception if its interrupt has ended the work, and otherwise null. */
  LockLostException lossBehind(InterruptedException interrupt) {
    if (loss() == null || !notifier.interrupter.markConsumed()) {
      return null;
    }
    LockLostException thrown = loss().copy();
    thrown.addSuppressed(interrupt);
    return thrown;
  }

  boolean hasInterruptedCaller() {
    return notifier.interrupter.hasInterruptedCaller();
  }

  /** The argument may be null. */
  void guardWith(Hold other) {
    guard = other;
    if (other != null) {
      other.claim.ended.thenRun(this::loss);
    }
  }

  /** Sends a request on the claim. Throws if the hold is not valid, or if the response shows that it is lost. */
  Response post(String verb, Map<String, ?> body) {
    return post(verb, body, 0);
  }

  /** A timeout of 0 means the client's. */
  Response post(String verb, Map<String, ?> body, long timeoutMs) {
    Request message = Request.post("/v1/claims/" + claimId() + verb, body);
    Response response = send(message.session(claim.session).timeout(timeoutMs));
    if (response.hasCode("claim-lost", "claim-ended", "session-expired")) {
      claim.lose(response.error().getMessage(), response.error());
      check();
    }
    return response;
  }

  Response send(Request message) {
    check();
    if (claim.session.isFake) {
      return new Response(200, claim.grant);
    }
    Response response = cluster.awaitUninterruptibly(message, claim.session.scope);
    if (response.status == 0) {
      check();
    }
    return response;
  }

  LockLostException loss() {
    Hold other = guard;
    LockLostException guardLoss = other == null ? null : other.loss();
    if (guardLoss != null) {
      claim.ended.complete(guardLoss);
    }
    return claim.loss();
  }

  /** Completes with null if a node has confirmed the release. */
  private CompletableFuture<HoldfastException> release() {
    Threads threads = cluster.threads;
    return threads.call(why -> why, result -> {
      CompletableFuture<HoldfastException> released = claim.release();
      Loop.Task timer = threads.schedule(cluster.timeoutMs, () -> {
        cluster.activity.delayShutdownUntil(released);
        result.complete(new UnavailableException("No node has confirmed the release yet.", null));
      });
      threads.when(result, unconfirmed -> timer.cancel());
      threads.when(released, result::complete);
    });
  }

  private Map<String, String> sequencersIn(Json view) {
    return request.resources.stream().collect(
        Collectors.toUnmodifiableMap(resource -> resource.name, resource -> resource.viewIn(view).string("sequencer")));
  }
}
