package checks;

import static checks.Checks.expect;
import static checks.Checks.expectThrows;
import static checks.Checks.uniqueName;

import com.example.holdfast.DeadlockException;
import com.example.holdfast.Hold;
import com.example.holdfast.Holder;
import com.example.holdfast.Holdfast;
import com.example.holdfast.HoldfastBuilder;
import com.example.holdfast.HoldfastException;
import com.example.holdfast.HoldfastLock;
import com.example.holdfast.HoldfastReadWriteLock;
import com.example.holdfast.Job;
import com.example.holdfast.Keys;
import com.example.holdfast.LockEvent;
import com.example.holdfast.LockLostException;
import com.example.holdfast.LockRequest;
import com.example.holdfast.NotAcquiredException;
import com.example.holdfast.NotRecordedException;
import com.example.holdfast.Resource;
import com.example.holdfast.Revocation;
import com.example.holdfast.UnavailableException;
import com.example.holdfast.fencing.FencingException;
import com.example.holdfast.fencing.FencingGuard;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.junit.Test;

/** What is specific to the Java client. The conformance suite checks the protocol. */
public final class ClientTest extends WithCluster {
  private static final ThreadLocal<String> CONTEXT = new ThreadLocal<>();

  @Test
  public void withLockRejectsOnlyAStageThatIsUnfinished() throws Exception {
    LockRequest request = LockRequest.of(uniqueName());
    expectThrows(IllegalArgumentException.class, () -> client.withLock(request, hold -> new CompletableFuture<>()));
    expect(true, client.withLock(request, hold -> CompletableFuture.completedFuture(true)).get());
  }

  @Test
  public void aForkJoinWorkerThatWaitsForALockRunsNoOtherTaskMeanwhile() throws Exception {
    ForkJoinPool pool = new ForkJoinPool(1);
    Lock lock = client.getLock(uniqueName());
    Lock inner = client.getLock(uniqueName());
    AtomicInteger inside = new AtomicInteger();
    Supplier<Integer> enter = () -> {
      lock.lock();
      try {
        return inside.get();
      } finally {
        lock.unlock();
      }
    };
    CompletableFuture<Integer> othersInside = CompletableFuture.supplyAsync(() -> {
      lock.lock();
      inside.incrementAndGet();
      CompletableFuture<Integer> followUp = CompletableFuture.supplyAsync(enter, pool);
      inner.lock();
      inner.unlock();
      inside.decrementAndGet();
      lock.unlock();
      return followUp;
    }, pool).thenCompose(followUp -> followUp);
    expect(0, othersInside.get());
    pool.shutdown();
  }

  @Test
  public void locksWithEquivalentNamesAreOneReentrantLock() throws Exception {
    String name = uniqueName();
    client.getLock(name + "/caf\u00e9").lock();
    HoldfastLock same = client.getReadWriteLock(name + "/ cafe\u0301 ").writeLock();
    expect(true, same.tryLock());
    expect(2, same.getHoldCount());
    expect(true, same.hold().sequencer().startsWith("hf1."));
  }

  @Test
  public void lockThrowsInsteadOfWaitingForeverForAnUpgradeOrInACycle() throws Exception {
    HoldfastReadWriteLock shared = client.getReadWriteLock(uniqueName());
    shared.readLock().lock();
    expectThrows(DeadlockException.class, shared.writeLock()::lock);
    CountDownLatch waiting = new CountDownLatch(1);
    try (Holdfast watched = builder().listener(countDownOnWait(waiting)).build()) {
      Lock a = watched.getLock(uniqueName());
      Lock b = watched.getLock(uniqueName());
      b.lock();
      Checks.Task other = new Checks.Task(() -> {
        a.lock();
        b.lock();
      });
      waiting.await();
      expectThrows(DeadlockException.class, a::lock);
      b.unlock();
      other.join();
    }
  }

  @Test
  public void aHoldFromATimedTryLockIsPartOfACycleButATimedWaitIsNot() throws Exception {
    CountDownLatch waiting = new CountDownLatch(1);
    try (Holdfast watched = builder().listener(countDownOnWait(waiting)).build()) {
      Lock a = watched.getLock(uniqueName());
      Lock b = watched.getLock(uniqueName());
      expect(true, watched.getLock(uniqueName()).tryLock(30, TimeUnit.SECONDS));
      expect(true, b.tryLock(30, TimeUnit.SECONDS));
      Checks.Task other = new Checks.Task(() -> {
        expect(true, a.tryLock(30, TimeUnit.SECONDS));
        b.lock();
      });
      waiting.await();
      expectThrows(DeadlockException.class, a::lock);
      expect(false, a.tryLock(50, TimeUnit.MILLISECONDS));
      b.unlock();
      other.join();
    }
  }

  @Test
  public void holdersListsTheLabelFencingTokenAndMetadataOfEach() throws Exception {
    String name = uniqueName();
    expect(List.of(), client.holders(name));
    try (Holdfast own = builder().label("report").build()) {
      Hold hold = own.acquire(LockRequest.of(Resource.shared(name)).metadata("build", "7"));
      client.acquire(LockRequest.of(Resource.shared(name)));
      List<Holder> holders = client.holders(name);
      Holder first = holders.get(0);
      expect(List.of(2, "report", hold.fence(), Map.of("build", "7")),
          List.of(holders.size(), first.label(), first.fence(), first.metadata()));
    }
  }

  @Test
  public void concurrentCallsWhichShareBatchesEachGetTheirOwnResult() throws Exception {
    String busy = uniqueName();
    client.acquire(busy);
    List<String> names = new ArrayList<>();
    List<CompletableFuture<Hold>> calls = new ArrayList<>();
    for (int i = 0; i < 300; i++) {
      names.add(i % 3 == 0 ? uniqueName() : i % 3 == 1 ? busy : "_reserved");
      calls.add(client.acquireAsync(LockRequest.of(names.get(i)).waitAtMost(Duration.ZERO)));
    }
    for (int i = 0; i < calls.size(); i++) {
      Object result = calls.get(i)
          .handle((hold, e) -> e == null ? hold.sequencer().isEmpty() : ((HoldfastException) e).code()).get();
      expect(List.of(false, "locked", "invalid").get(i % 3), result);
    }
  }

  @Test
  public void aLossInterruptsOnRequestCompletesTheFutureAndFailsCheckAndClose() throws Exception {
    Hold hold = client.acquire(shortLived()).interruptOnLoss();
    expectThrows(InterruptedException.class, () -> Thread.sleep(30_000));
    expect(true, hold.lost().get().getMessage().contains("was lost"));
    LockLostException thrown = expectThrows(LockLostException.class, () -> {
      try (hold) {
        hold.check();
      }
    });
    expect(1, thrown.getSuppressed().length);
  }

  @Test
  public void withLockReportsALossThatInterruptsItsWorkAsALossAndKeepsALaterInterrupt() throws Exception {
    expectThrows(LockLostException.class, () -> client.withLock(shortLived(), hold -> {
      try {
        hold.interruptOnLoss();
        Thread.sleep(30_000);
        return null;
      } finally {
        Thread.currentThread().interrupt();
      }
    }));
    expect(true, Thread.interrupted());
  }

  @Test
  public void aHoldReportsAPendingRevokeAndStaysValid() throws Exception {
    String name = uniqueName();
    try (Holdfast own = builder().ttl(Duration.ofSeconds(6)).build(); Hold hold = own.acquire(name)) {
      expect(true, hold.revocation().isEmpty());
      revokeInAnHour(name);
      Checks.until(() -> hold.revocation().isPresent());
      Revocation revocation = hold.revocation().orElseThrow();
      expect(List.of("hotfix", true), List.of(revocation.reason(), hold.isValid()));
      expect(5L, revocation.remaining().minusMillis(1).toMinutes() / 10);
    }
  }

  @Test
  public void aBlockedLossHandlerDelaysNoOther() throws Exception {
    CompletableFuture<Void> blocker = new CompletableFuture<>();
    client.acquire(shortLived()).lost().thenRun(blocker::join);
    expect("lost", client.acquire(shortLived()).lost().get().code());
    blocker.complete(null);
  }

  @Test
  public void aClosedHoldInterruptsNoLaterTaskOfItsThread() throws Exception {
    Holdfast own = cluster.client();
    Hold hold = own.acquire(uniqueName()).interruptOnLoss();
    Hold witness = own.acquire(uniqueName());
    hold.close();
    own.close();
    witness.lost().get();
    expect(List.of(false, true), List.of(Thread.interrupted(), hold.lost().isCancelled()));
    expectThrows(IllegalStateException.class, hold::check);
  }

  @Test
  public void closingTheClientEndsItsWaitsAndALostLockSaysSo() throws Exception {
    Holdfast own = cluster.client();
    String name = uniqueName();
    HoldfastLock lock = own.getLock(name);
    lock.lock();
    Checks.Task waiter =
        new Checks.Task(() -> expect("closed", expectThrows(HoldfastException.class, lock::lock).code()));
    waiter.untilBlocked();
    own.close();
    waiter.join();
    expectThrows(LockLostException.class, lock::lock);
    expectThrows(LockLostException.class, lock::unlock);
    expect(0, lock.getHoldCount());
    expect("closed", expectThrows(HoldfastException.class, lock::lock).code());
    expect(true, client.getLock(name).tryLock());
  }

  @Test
  public void anInterruptedDivideStopsItsJobsBeforeItReleasesTheirKeys() throws Exception {
    String name = uniqueName();
    BlockingQueue<String> steps = new LinkedBlockingQueue<>();
    Checks.Task worker = new Checks.Task(() -> expectThrows(InterruptedException.class,
        () -> client.divide(name, Keys.of(List.of("a")), (key, hold) -> {
          steps.add(key);
          expectThrows(InterruptedException.class, () -> Thread.sleep(30_000));
          steps.add("stopped, valid: " + hold.isValid());
        })));
    expect("a", steps.take());
    worker.thread.interrupt();
    worker.join();
    expect("stopped, valid: true", steps.poll());
    expect(List.of(), client.holders(name + "/keys/a"));
    expect(List.of(), client.holders(name + "/workers"));
  }

  @Test
  public void divideStopsAlthoughItsErrorListenerSwallowsTheInterrupt() throws Exception {
    BlockingQueue<String> failures = new LinkedBlockingQueue<>();
    Keys keys = Keys.of(List.of("a")).errorListener((key, error) -> {
      failures.add(key);
      try {
        Thread.sleep(Long.MAX_VALUE);
      } catch (InterruptedException e) {
        failures.add("interrupted");
      }
    });
    Checks.Task worker = new Checks.Task(() -> expectThrows(InterruptedException.class,
        () -> client.divide(uniqueName(), keys, (key, hold) -> {
          throw new IOException("failed");
        })));
    expect("a", failures.take());
    worker.thread.interrupt();
    worker.join();
    expect(List.of("interrupted"), List.copyOf(failures));
  }

  @Test
  public void aTestClusterSetsACapacityAndRevokesPermits() throws Exception {
    String name = uniqueName();
    cluster.setCapacity(name, 2);
    Hold hold = client.acquire(LockRequest.of(Resource.permits(name, 2, 1)));
    cluster.revoke(name);
    hold.lost().get();
    expectThrows(LockLostException.class, hold::close);
  }

  @Test
  public void aLeaderIsInterruptedByALossCampaignsAgainAndStopsBeforeItResigns() throws Exception {
    String name = uniqueName();
    BlockingQueue<String> steps = new LinkedBlockingQueue<>();
    Job<Exception> lead = term -> {
      steps.add("leading");
      expectThrows(InterruptedException.class, () -> Thread.sleep(30_000));
      steps.add("stopped, valid: " + term.isValid());
    };
    Holdfast own = builder().ttl(Duration.ofSeconds(6)).build();
    Checks.Task campaign =
        new Checks.Task(() -> expectThrows(InterruptedException.class, () -> own.elect(name, "a", lead)));
    expect("leading", steps.take());
    cluster.revoke(name);
    expect(List.of("stopped, valid: false", "leading"), List.of(steps.take(), steps.take()));
    campaign.thread.interrupt();
    campaign.join();
    expect("stopped, valid: true", steps.poll());
    expect(true, client.getLock(name).tryLock());
    own.close();
  }

  @Test
  public void aListenerRunsInTheCallersContextAndItsFailureLeaksNoLock() throws Exception {
    List<String> seen = new CopyOnWriteArrayList<>();
    String name = uniqueName();
    Hold blocker = client.acquire(name);
    Consumer<LockEvent> listener = event -> {
      seen.add(event.kind() + " in " + CONTEXT.get());
      blocker.close();
      throw new IllegalStateException("a failing listener");
    };
    try (Holdfast own = builder().listener(listener).build()) {
      CONTEXT.set("request");
      own.acquire(name).close();
      expect(true, client.getLock(name).tryLock());
    }
    expect(List.of("WAITING in request", "GRANTED in request", "RELEASED in request"), seen);
  }

  @Test
  public void aListenerPerCallCapturesTheContextForAnAsynchronousGrantAndItsLoss() throws Exception {
    BlockingQueue<String> seen = new LinkedBlockingQueue<>();
    try (Holdfast own = builder().listenerPerCall(() -> {
      String captured = CONTEXT.get();
      return event -> seen.add(event.kind() + " in " + captured);
    }).build()) {
      CONTEXT.set("request");
      Hold hold = own.acquireAsync(shortLived()).get();
      expect(List.of("GRANTED in request", "LOST in request"), List.of(seen.take(), seen.take()));
      expectThrows(LockLostException.class, hold::close);
      expect(null, seen.poll());
    }
  }

  @Test
  public void aFailedJobRunsAgainAndANumberedOneOnlyIfItIsNewer() throws Exception {
    LockRequest request = LockRequest.of(uniqueName());
    expectThrows(IOException.class, () -> client.onceNewer(request, 5, hold -> {
      throw new IOException();
    }));
    List<Boolean> ran = new ArrayList<>();
    for (long number : new long[] {5, 5, 4, 10}) {
      ran.add(client.onceNewer(request, number, hold -> {}));
    }
    expect(List.of(true, false, false, true), ran);
  }

  @Test
  public void aJobWhoseHoldIsLostBeforeItReturnsIsReportedAsLostAndIsNotRecorded() throws Exception {
    LockRequest request = LockRequest.of(uniqueName());
    Holdfast own = cluster.client();
    expectThrows(LockLostException.class, () -> own.once(request, "monday", hold -> own.close()));
    expect(true, client.once(request, "monday", hold -> {}));
  }

  @Test
  public void aJobThatSucceedsUnderAValidHoldButCannotBeRecordedHasItsOwnError() throws Exception {
    String name = uniqueName();
    try (Holdfast own = builder().ttl(Duration.ofMinutes(3)).build()) { // No renewal reports the revoke first.
      Exception error = expectThrows(
          NotRecordedException.class, () -> own.once(LockRequest.of(name), "monday", hold -> cluster.revoke(name)));
      expect(LockLostException.class, error.getCause().getClass());
    }
  }

  @Test
  public void aJobThatEndsWithAPendingInterruptKeepsItAndStaysDue() throws Exception {
    LockRequest request = LockRequest.of(uniqueName());
    Job<RuntimeException> job = hold -> Thread.currentThread().interrupt();
    expectThrows(NotRecordedException.class, () -> client.once(request, "monday", job));
    expect(true, Thread.interrupted());
    expect(true, client.once(request, "monday", hold -> {}));
  }

  @Test
  public void aNamedHolderRunsAJobOnceAcrossThreadsAndHoldsItsLockUntilReleaseAll() throws Exception {
    String name = uniqueName();
    AtomicInteger runs = new AtomicInteger();
    try (Holdfast named = builder().as("release 42").build()) {
      named.acquire(name).close();
      Checks.Body job = () -> named.once(LockRequest.of(name), "key", hold -> {
        runs.incrementAndGet();
        Thread.sleep(50);
      });
      for (Checks.Task task : List.of(new Checks.Task(job), new Checks.Task(job))) {
        task.join();
      }
      expect(List.of(1, false), List.of(runs.get(), client.getLock(name).tryLock()));
      named.releaseAll();
      expect(true, client.getLock(name).tryLock());
      expectThrows(IllegalStateException.class, () -> named.getLock(name));
    }
  }

  @Test
  public void aNestedSharedLockDoesNotHideAConflictWithItsOwnHold() throws Exception {
    LockRequest request = LockRequest.of(Resource.shared(uniqueName()), Resource.lock(uniqueName()));
    client.withLock(request, hold -> expectThrows(DeadlockException.class, () -> client.withLock(request, in -> null)));
  }

  @Test
  public void aFailedWaitNamesTheHolderAndANestedWithLockIsADeadlock() throws Exception {
    LockRequest request = LockRequest.of(uniqueName());
    try (Holdfast own = builder().label("report").build()) {
      own.withLock(request, hold -> {
        expectThrows(DeadlockException.class, () -> own.withLock(request, inner -> null));
        var error =
            expectThrows(NotAcquiredException.class, () -> client.acquire(request.waitAtMost(Duration.ofMillis(20))));
        expect(List.of("wait-timeout", "report"), List.of(error.code(), error.holder()));
        return null;
      });
    }
  }

  @Test
  public void aSilentNodeFailsLockAfterTheClientsTimeoutAndATimedWaitAfterItsOwn() throws Exception {
    try (ServerSocket silent = new ServerSocket(0, 5, InetAddress.getByName("127.0.0.1"))) {
      HoldfastBuilder builder = Holdfast.builder().endpoints("127.0.0.1:" + silent.getLocalPort());
      try (Holdfast hasty = builder.timeout(Duration.ofMillis(200)).build();
          Holdfast patient = builder.timeout(Duration.ofHours(1)).build()) {
        expectThrows(UnavailableException.class, hasty.getLock("a")::lock);
        expectThrows(UnavailableException.class, () -> patient.getLock("a").tryLock(1, TimeUnit.MILLISECONDS));
      }
    }
  }

  @Test
  public void theHealthCheckPassesOnlyWhileANodeResponds() throws Exception {
    client.checkHealth();
    try (Holdfast unreachable = Holdfast.builder().endpoints("127.0.0.1:1").build()) {
      expectThrows(UnavailableException.class, unreachable::checkHealth);
    }
  }

  @Test
  public void invalidSettingsAreRejectedBeforeAnyRequest() throws Exception {
    for (String address : List.of("7400", "ftp://127.0.0.1", "", "127.0.0.1:74000")) {
      expectThrows(IllegalArgumentException.class, () -> Holdfast.builder().endpoints(address).build());
    }
    Exception badToken = expectThrows(IllegalArgumentException.class, builder().token("hft_a\nb")::build);
    expect(false, badToken.getMessage().contains("hft_a"));
    expectThrows(IllegalArgumentException.class, builder().ca(Path.of("missing.crt"))::build);
    expectThrows(IllegalArgumentException.class, () -> LockRequest.of("a").waitAtMost(Duration.ofSeconds(-1)));
  }

  @Test
  public void aGuardAdmitsReadersInAnyOrderAndRejectsStaleAndForeignHolders() throws Exception {
    FencingGuard guard = FencingGuard.inMemory();
    String name = uniqueName();
    Resource read = Resource.shared(name);
    List<String> grants = new ArrayList<>();
    Resource write = Resource.lock(name);
    for (Resource resource : List.of(write, read, read, write, Resource.lock(uniqueName()))) {
      grants.add(client.withLock(LockRequest.of(resource), Hold::sequencer));
    }
    List<String> results = new ArrayList<>();
    for (int i : new int[] {0, 2, 1, 0, 3, 2, 3, 4}) {
      results.add(use(guard, name, grants.get(i)));
    }
    expect(List.of("ok", "ok", "ok", "stale", "ok", "stale", "ok", "other-lock"), results);
    expect("other-cluster", use(guard.forCluster("another"), name, grants.get(3)));
    expect("malformed", use(guard, name, grants.get(3).replace("hf1.", "hf1.AAAA")));
    expect("missing", use(guard, name, null));
    expect("stale", expectThrows(FencingException.class, () -> guard.use(name, 1, () -> "ok")).code());
  }

  @Test
  public void overdueAfterIsValidatedLocally() throws Exception {
    Duration hour = Duration.ofHours(1);
    expectThrows(IllegalArgumentException.class, () -> LockRequest.of("a").overdueAfter(Duration.ZERO));
    expectThrows(IllegalArgumentException.class, () -> LockRequest.of(Resource.shared("a")).overdueAfter(hour));
    expectThrows(IllegalArgumentException.class, () -> client.acquire(LockRequest.of("a").overdueAfter(hour)));
  }

  private static String use(FencingGuard guard, String name, String sequencer) throws InterruptedException {
    try {
      return guard.use(name, sequencer, () -> "ok");
    } catch (FencingException e) {
      return e.code();
    }
  }

  private static void revokeInAnHour(String name) throws IOException, InterruptedException {
    ProcessBuilder command =
        new ProcessBuilder(System.getenv("HOLDFAST_BIN"), "revoke", name, "--reason", "hotfix", "--in", "1h");
    command.environment().put("HOLDFAST_ENDPOINTS", cluster.endpoint());
    expect(0, command.inheritIO().start().waitFor());
  }

  private static Consumer<LockEvent> countDownOnWait(CountDownLatch latch) {
    return event -> {
      if (event.kind() == LockEvent.Kind.WAITING) {
        latch.countDown();
      }
    };
  }

  private static LockRequest shortLived() {
    return LockRequest.of(uniqueName()).maxHold(Duration.ofSeconds(1));
  }
}
