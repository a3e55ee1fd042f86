package com.example.holdfast;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * A client of a Holdfast cluster. It is thread-safe, and an application usually needs only one. All its holds share one
 * session, which it opens on first use and then renews.
 *
 * <pre>{@code
 * try (Holdfast holdfast = Holdfast.create(); Hold hold = holdfast.acquire("nightly")) {
 *   report(hold.fence());
 * }
 * }</pre>
 *
 * <p>Calls throw {@link UnavailableException} if no node responds, and {@link HoldfastException} if the cluster rejects
 * them or the client is closed. The client has only daemon threads, and registers no shutdown hook, because it cannot
 * know when the work under its locks has stopped.
 */
public final class Holdfast implements AutoCloseable {
  private final Acquirer acquirer;
  /** Holds the guard locks of a named holder's run-once jobs. Null for other clients. */
  private final Acquirer unnamed;
  private final Closer closer;
  private final PerThread<Map<String, HoldfastLock.Entry>> lockEntries = new PerThread<>(HashMap::new);

  private interface HeldWork<T, E extends Exception> {
    T run(Hold hold, WorkRun run) throws E, InterruptedException;
  }

  Holdfast(Acquirer acquirer, Acquirer unnamed) {
    this.acquirer = acquirer;
    this.unnamed = unnamed;
    Sessions own = acquirer.sessions;
    closer = new Closer(own.cluster, unnamed == null ? List.of(own) : List.of(own, unnamed.sessions));
  }

  /**
   * Creates a client that is configured by the environment, as {@link HoldfastBuilder} describes.
   *
   * @return the client, which has not yet contacted the cluster
   */
  public static Holdfast create() {
    return builder().build();
  }

  /**
   * Starts to configure a client.
   *
   * @return a new builder
   */
  public static HoldfastBuilder builder() {
    return new HoldfastBuilder();
  }

  /**
   * Waits for an exclusive lock, like {@link #acquire(LockRequest)}.
   *
   * @param name the lock's name
   * @return the hold, which the caller must close
   * @throws InterruptedException if the thread is interrupted; the client then leaves the queue
   */
  public Hold acquire(String name) throws InterruptedException {
    return acquire(LockRequest.of(name));
  }

  /**
   * Waits for the requested resources. The hold belongs to no thread, so it is not reentrant and takes no part in
   * deadlock detection.
   *
   * @param request what to acquire
   * @return the hold, which the caller must close
   * @throws InterruptedException if the thread is interrupted; the client then leaves the queue
   * @throws NotAcquiredException if the request's wait elapses
   */
  public Hold acquire(LockRequest request) throws InterruptedException {
    return acquirer.acquire(request, Ownership.NONE);
  }

  /**
   * Acquires without blocking a thread. Canceling the returned future or a stage derived from it, or completing one
   * with {@link CompletableFuture#orTimeout}, leaves the queue and releases any late grant. Dependent actions may
   * block. A stage that ends just after the grant may still skip its function, so prefer {@link #withLockAsync}.
   *
   * <p>The client cannot see a timeout of {@code get}, or of a pipeline that calls this inside {@code thenCompose}.
   * Cancel this future then, or its grant stays held until the client is closed.
   *
   * @param request what to acquire
   * @return the future hold, which the caller must close
   */
  public CompletableFuture<Hold> acquireAsync(LockRequest request) {
    return acquirer.acquireAsync(request, Activity.Kind.HOLD);
  }

  /**
   * Runs work on the calling thread under a hold. Nested calls are not reentrant, and take part in deadlock detection.
   *
   * @param <T> the result's type
   * @param <E> the work's checked exception
   * @param request what to acquire
   * @param work the work
   * @return the work's result
   * @throws E if the work fails
   * @throws InterruptedException if the thread is interrupted
   * @throws DeadlockException if the wait could never succeed
   * @throws LockLostException if the hold was lost, even though the work succeeded or was interrupted by the loss
   * @throws IllegalArgumentException if the work returns an unfinished {@link CompletionStage}
   */
  public <T, E extends Exception> T withLock(LockRequest request, Work<T, E> work) throws E, InterruptedException {
    return runUnderHold(request, Map.of(), (hold, run) -> run.run(work));
  }

  /**
   * Runs asynchronous work under a hold, which is released when the work's stage completes. Canceling the returned
   * future, or timing it out, leaves the queue. Once the work has started, that neither stops it nor releases the hold,
   * but a monitored job then no longer counts as a success.
   *
   * @param <T> the result's type
   * @param request what to acquire
   * @param work starts the work on a thread of the client, and must not close the hold
   * @return the work's result after the release, or a {@link LockLostException} if the hold was lost
   */
  public <T> CompletableFuture<T> withLockAsync(
      LockRequest request, Function<? super Hold, ? extends CompletionStage<T>> work) {
    return new AsyncWork<T>(acquirer.sessions.cluster.threads, work).start(acquirer, request);
  }

  /**
   * Reads who holds a lock or semaphore. The result may be outdated at once, so never use it for exclusion.
   *
   * @param name the name of the lock or semaphore
   * @return all holders
   * @throws InterruptedException if the thread is interrupted
   */
  public List<Holder> holders(String name) throws InterruptedException {
    return holdersWithRevision(name);
  }

  /**
   * Like {@link #holders}, with the revision from which to watch for {@link #changes}.
   *
   * @param name the name of the lock or semaphore
   * @return all holders
   * @throws InterruptedException if the thread is interrupted
   */
  public Holders holdersWithRevision(String name) throws InterruptedException {
    return Holders.read(acquirer.sessions, Names.normalize(name));
  }

  /**
   * Reads a semaphore's capacity and use.
   *
   * @param name the semaphore's name
   * @return the status, or an empty value if the semaphore is neither set nor in use
   * @throws InterruptedException if the thread is interrupted
   */
  public Optional<SemaphoreStatus> semaphoreStatus(String name) throws InterruptedException {
    Response response = await(Request.get(Request.semaphorePath(Names.normalize(name))));
    return response.hasCode("not-found") ? Optional.empty() : Optional.of(new SemaphoreStatus(response.orThrow()));
  }

  /**
   * Sets a semaphore's capacity, which overrides that of every acquire until the semaphore is deleted. It needs the
   * {@code operate} role.
   *
   * @param name the semaphore's name
   * @param capacity the total number of permits
   * @throws InterruptedException if the thread is interrupted
   */
  public void setCapacity(String name, int capacity) throws InterruptedException {
    await(new Request("PUT", Request.semaphorePath(Names.normalize(name)), Map.of("capacity", capacity))).orThrow();
  }

  /**
   * Returns a reentrant lock, without acquiring it. It is the write side of {@link #getReadWriteLock}.
   *
   * @param name the lock's name
   * @return the lock
   */
  public HoldfastLock getLock(String name) {
    return new HoldfastLock(acquirer, lockEntries, name, false);
  }

  /**
   * Returns a reentrant read-write lock, without acquiring it.
   *
   * @param name the lock's name
   * @return the lock
   */
  public HoldfastReadWriteLock getReadWriteLock(String name) {
    return new HoldfastReadWriteLock(new HoldfastLock(acquirer, lockEntries, name, true), getLock(name));
  }

  /**
   * Runs a job under a lock, unless one with the same key has already succeeded there, as {@code holdfast run --once}
   * does. If the job fails or the process dies, the next caller runs it again. A job that returns while its thread is
   * interrupted is not recorded either, and the thread keeps its interrupt status.
   *
   * @param <E> the job's checked exception
   * @param request the job's lock
   * @param key identifies the job, such as a date
   * @param job the job
   * @return true if the job ran
   * @throws E if the job fails
   * @throws NotRecordedException if the job was interrupted, or could not be recorded while the hold was valid
   * @throws InterruptedException if the thread is interrupted
   */
  public <E extends Exception> boolean once(LockRequest request, String key, Job<E> job)
      throws E, InterruptedException {
    return run(new Once(key), request, job);
  }

  /**
   * Like {@link #once}, but skips the job if one with the same or a higher number has succeeded.
   *
   * @param <E> the job's checked exception
   * @param request the job's lock
   * @param number the job's number, such as a build number
   * @param job the job
   * @return true if the job ran
   * @throws E if the job fails
   * @throws NotRecordedException if the job was interrupted, or could not be recorded while the hold was valid
   * @throws InterruptedException if the thread is interrupted
   */
  public <E extends Exception> boolean onceNewer(LockRequest request, long number, Job<E> job)
      throws E, InterruptedException {
    return run(new Once(number), request, job);
  }

  /**
   * Like {@link #once}, but the key is the last scheduled time, and the job is monitored. If a later scheduled time
   * supersedes the call, it throws {@link NotAcquiredException} with the reason {@code superseded}.
   *
   * @param <E> the job's checked exception
   * @param request the job's lock
   * @param schedule when your scheduler makes this call
   * @param job the job
   * @return true if the job ran
   * @throws E if the job fails
   * @throws NotRecordedException if the job was interrupted, or could not be recorded while the hold was valid
   * @throws InterruptedException if the thread is interrupted
   */
  public <E extends Exception> boolean onceScheduled(LockRequest request, Schedule schedule, Job<E> job)
      throws E, InterruptedException {
    if (request.overdueAfterMs > 0) {
      throw new IllegalArgumentException("With a schedule, use dueWithin() instead of overdueAfter().");
    }
    // A start that is rejected after the grant would block the other hosts for its minimum hold.
    if (request.hasMinHold()) {
      throw new IllegalArgumentException("A schedule already skips a job that has succeeded. Remove minHold().");
    }
    return run(new Once(schedule), request, job);
  }

  /**
   * Campaigns for leadership, and runs {@code lead} on another thread once elected. If leadership is lost, this
   * interrupts that thread, waits for it, and campaigns again. It retries through outages. If {@code lead} returns
   * while still the leader, this resigns and returns.
   *
   * @param name the lock that represents leadership
   * @param value what observers see, typically the candidate's address
   * @param lead the leader's work, which must stop when it is interrupted
   * @throws InterruptedException if the calling thread is interrupted, once {@code lead} has stopped
   * @throws ExecutionException if {@code lead} fails while still the leader
   */
  public void elect(String name, String value, Job<?> lead) throws InterruptedException, ExecutionException {
    elect(LockRequest.of(name), value, lead);
  }

  /**
   * Like {@link #elect(String, String, Job)}, with options such as a lock-delay or a maximum length of each term.
   *
   * @param request the exclusive lock that represents leadership
   * @param value what observers see, typically the candidate's address
   * @param lead the leader's work, which must stop when it is interrupted
   * @throws InterruptedException if the calling thread is interrupted, once {@code lead} has stopped
   * @throws ExecutionException if {@code lead} fails while still the leader
   */
  public void elect(LockRequest request, String value, Job<?> lead) throws InterruptedException, ExecutionException {
    new Campaign(acquirer, request.metadata("value", value), lead).run();
  }

  /**
   * Divides the keys evenly among all clients that call this with the same name. It runs the job for each of this
   * client's keys, on a thread of its own and under that key's lock. That thread is interrupted when the key moves, and
   * the lock is released once the job has returned. If the job ends sooner, it is started again after a pause.
   *
   * <p>It retries through outages, and returns once a {@link #shutdown()} has stopped all jobs.
   *
   * @param name the prefix of the locks
   * @param keys the keys, and the options
   * @param job the work on one key, which must stop when it is interrupted
   * @throws InterruptedException if the calling thread is interrupted, once all jobs have stopped
   * @throws ExecutionException if the source of the keys fails at its first call
   */
  public void divide(String name, Keys keys, KeyJob job) throws InterruptedException, ExecutionException {
    new Division(acquirer, name, keys, job).run();
  }

  /**
   * Creates a candidate that campaigns in the background. It takes part in the same elections as {@link #elect}.
   *
   * @param name the lock that represents leadership
   * @param value what observers see, typically the candidate's address
   * @return the latch, which the caller must start and close
   */
  public LeaderLatch leaderLatch(String name, String value) {
    return new LeaderLatch(acquirer, name, value);
  }

  /**
   * Reports the current leader and then each new one, until the thread is interrupted or the handler throws. It may
   * skip a leader whose term was very short. It retries through outages.
   *
   * @param name the lock that represents leadership
   * @param handler runs on the calling thread, with an empty value while there is no leader
   * @throws InterruptedException when the thread is interrupted
   */
  public void observe(String name, Consumer<Optional<Leader>> handler) throws InterruptedException {
    new Watch(acquirer.sessions).observe(Names.normalize(name), handler);
  }

  /**
   * Reports every change once and in order, until the thread is interrupted or the handler throws. It retries through
   * outages.
   *
   * @param prefix selects the locks and semaphores by name
   * @param since the revision after which to start, or {@link Change#FROM_NOW}
   * @param handler runs on the calling thread
   * @throws InterruptedException when the thread is interrupted
   */
  public void changes(String prefix, long since, Consumer<Change> handler) throws InterruptedException {
    new Watch(acquirer.sessions).changes(prefix, since, handler);
  }

  /**
   * Checks that a node responds within two seconds and knows a leader. If one knows none, it tries the others. Use it
   * in an application's health check.
   *
   * @throws InterruptedException if the thread is interrupted
   * @throws HoldfastException with the reason, if the check fails
   */
  public void checkHealth() throws InterruptedException {
    Response response = await(Request.health());
    if (!response.isOk()) {
      throw response.error();
    }
    if (response.body.string("leader").isEmpty()) {
      throw new UnavailableException("the cluster has no leader", null);
    }
  }

  /**
   * Releases everything that the {@linkplain HoldfastBuilder#as named holder} holds, whichever client acquired it. Call
   * it only after all work under those locks has stopped.
   *
   * @throws InterruptedException if the thread is interrupted
   * @throws LockLostException if a hold had been lost; the name can then be used again
   */
  public void releaseAll() throws InterruptedException {
    if (unnamed == null) {
      throw new IllegalStateException("releaseAll() requires a client that was built with as().");
    }
    Activity.Entry entry = acquirer.sessions.cluster.activity.beginRelease();
    try {
      acquirer.sessions.named.releaseAll(acquirer.sessions);
    } finally {
      entry.end();
    }
  }

  /**
   * Calls {@link #shutdown(Duration)} with a timeout of 30 seconds.
   *
   * @return true if every hold was released in time
   */
  public boolean shutdown() {
    return shutdown(Duration.ofSeconds(30));
  }

  /**
   * Drains the client and then closes it. Waits and campaigns end, new calls fail as after {@link #close}, and leaders
   * are interrupted. All holds stay valid and renewed until they are released, and a thread that works under one can
   * still make calls. At the deadline, the remaining holds are reported as lost, and their locks become available when
   * the session has expired and the lock-delay has passed.
   *
   * <p>Stop your server or queue consumer first. A run-once job that is running on a leader's thread delays that
   * leader's interrupt, for at most half the timeout. If the timeout is more than a day, the limit is 15 seconds.
   *
   * <p>It is idempotent, ignores interrupts, and may be called from a shutdown hook. Inside a function of this client,
   * or under one of its {@link HoldfastLock}s, it returns false immediately and continues in the background.
   *
   * @param timeout how long to wait for the holds
   * @return true if every hold was released in time; false at the deadline, or if {@link #close} aborted the shutdown
   */
  public boolean shutdown(Duration timeout) {
    return closer.shutdown(Clock.toMillis(timeout));
  }

  /**
   * Starts a {@linkplain #shutdown(Duration) shutdown} without waiting for it. Call that method before the JVM exits.
   *
   * @param timeout how long the holds may last
   */
  public void beginShutdown(Duration timeout) {
    closer.beginShutdown(Clock.toMillis(timeout));
  }

  /**
   * Ends all calls, and reports every hold as lost. It then waits up to five seconds for work on other threads: the
   * functions of {@link #withLock}, {@link #withLockAsync}, {@link #once} and {@link #elect}, and each lock or hold
   * that another live thread has acquired. A lock passes on only when its hold is closed or its function has ended,
   * or else when the session expires. This call releases only a {@link HoldfastLock} of the calling thread, or of one
   * that has ended. To let the work finish, use {@link #shutdown()}.
   */
  @Override
  public void close() {
    closer.close();
  }

  private Response await(Request request) throws InterruptedException {
    return acquirer.sessions.cluster.await(request, acquirer.sessions.scopeForCaller());
  }

  private <E extends Exception> boolean run(Once once, LockRequest request, Job<E> job) throws E, InterruptedException {
    try (Term.JobCall call = new Term.JobCall()) {
      return this.<Boolean, E>runUnderHold(request, once.standbyFields(request), (hold, run) -> {
        hold.jobKey = once.key;
        Job<E> work = call.protect(job, run);
        return unnamed == null ? once.run(hold, run, work) : once.runGuarded(hold, run, unnamed, work);
      });
    }
  }

  private <T, E extends Exception> T runUnderHold(LockRequest request, Map<String, Object> standby, HeldWork<T, E> work)
      throws E, InterruptedException {
    Hold hold = acquirer.acquire(request, Ownership.HOLD_AND_WAIT, Activity.Kind.FUNCTION, standby);
    try (hold) {
      WorkRun run = new WorkRun(hold);
      T result;
      try {
        result = work.run(hold, run);
      } catch (Throwable e) {
        run.end(e);
        LockLostException loss = e instanceof InterruptedException ? hold.lossBehind((InterruptedException) e) : null;
        if (loss != null) {
          throw loss;
        }
        throw e;
      }
      run.end(null);
      return result;
    } finally {
      hold.entry.end();
    }
  }
}
