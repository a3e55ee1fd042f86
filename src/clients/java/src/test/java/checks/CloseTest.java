package checks;

import static checks.Checks.expect;
import static checks.Checks.expectThrows;
import static checks.Checks.uniqueName;

import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.HoldfastException;
import com.example.holdfast.HoldfastLock;
import com.example.holdfast.Job;
import com.example.holdfast.LeaderLatch;
import com.example.holdfast.LockLostException;
import com.example.holdfast.LockRequest;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.logging.Logger;
import java.util.stream.Collectors;
import org.junit.Test;

/** What closing or shutting down a client waits for, and what it leaves behind. */
public final class CloseTest extends WithCluster {
  @Test
  public void closedClientsLeaveNoThread() throws Exception {
    Holdfast own = cluster.client();
    Checks.until(own.leaderLatch(uniqueName(), "a").start()::hasLeadership);
    Hold hold = own.acquire(uniqueName());
    own.close();
    expectThrows(LockLostException.class, hold::close);
    for (Thread thread : clientThreads()) {
      thread.join(); // An idle thread of an open client outlives the test's limit.
    }
    expect(Set.of(), clientThreads());
  }

  @Test
  public void closeKeepsALockOfAnotherThreadUntilThatUnlocksIt() throws Exception {
    String name = uniqueName();
    Holdfast own = cluster.client();
    HoldfastLock lock = own.getLock(name);
    lock.lock();
    StringBuffer log = new StringBuffer();
    Logger logger = Logger.getLogger("com.example.holdfast");
    logger.setFilter(record -> log.append(record.getMessage()) != null);
    Checks.elsewhere(() -> {
      own.close();
      return null;
    });
    logger.setFilter(null);
    expect(true, log.indexOf(name + "\" of thread") >= 0);
    expect(1, client.holders(name).size());
    expectThrows(LockLostException.class, lock::unlock);
    expect(List.of(), client.holders(name));
  }

  @Test
  public void closeReleasesTheLocksOfItsOwnThreadAndOfDeadThreads() throws Exception {
    List<String> names = List.of(uniqueName(), uniqueName());
    Holdfast own = cluster.client();
    own.getLock(names.get(0)).lock();
    new Checks.Task(() -> own.getLock(names.get(1)).lock()).thread.join();
    own.close();
    for (String name : names) {
      expect(List.of(), client.holders(name));
    }
  }

  @Test
  public void closeKeepsAHoldOfItsOwnThreadOrOfAFutureUntilThatIsClosed() throws Exception {
    Holdfast own = cluster.client();
    List<String> names = List.of(uniqueName(), uniqueName());
    List<Hold> holds = List.of(own.acquire(names.get(0)), own.acquireAsync(LockRequest.of(names.get(1))).get());
    own.close();
    for (int i = 0; i < holds.size(); i++) {
      expect(1, client.holders(names.get(i)).size());
      expectThrows(LockLostException.class, holds.get(i)::close);
      expect(List.of(), client.holders(names.get(i)));
    }
  }

  @Test
  public void closeHandsNothingOverAfterTheDeadlineOfAShutdown() throws Exception {
    String name = uniqueName();
    Holdfast own = builder().ttl(Duration.ofMinutes(3)).build();
    Hold hold = own.acquire(name);
    expect(List.of(false, false), List.of(own.shutdown(Duration.ZERO), hold.isValid()));
    own.close();
    expect(1, client.holders(name).size());
  }

  @Test
  public void aShutdownEndsWatchesAndLatchesAndIgnoresLostHolds() throws Exception {
    Holdfast own = cluster.client();
    own.acquire(LockRequest.of(uniqueName()).maxHold(Duration.ofSeconds(1))).lost().get();
    LeaderLatch latch = own.leaderLatch(uniqueName(), "a").start();
    latch.await();
    Hold open = own.acquire(uniqueName());
    CountDownLatch watching = new CountDownLatch(1);
    Checks.Task watch = new Checks.Task(
        () -> expectThrows(HoldfastException.class, () -> own.observe(uniqueName(), leader -> watching.countDown())));
    watching.await();
    Checks.Task shutdown = new Checks.Task(() -> expect(true, own.shutdown(Duration.ofHours(1))));
    watch.join();
    Checks.until(() -> !latch.hasLeadership());
    expectThrows(HoldfastException.class, latch::await);
    own.checkHealth(); // It is nested in the open hold.
    open.close();
    shutdown.join();
  }

  @Test
  public void closeKeepsTheLockUntilTheStageOfWithLockAsyncCompletes() throws Exception {
    String name = uniqueName();
    Holdfast own = cluster.client();
    CompletableFuture<Hold> started = new CompletableFuture<>();
    CompletableFuture<Void> stage = new CompletableFuture<>();
    CompletableFuture<Void> result = own.withLockAsync(LockRequest.of(name), hold -> {
      started.complete(hold);
      return stage;
    });
    Hold hold = started.get();
    Checks.Task closing = new Checks.Task(own::close);
    hold.lost().get();
    expect(false, client.getLock(name).tryLock());
    stage.complete(null);
    closing.join();
    expect(LockLostException.class, expectThrows(ExecutionException.class, result::get).getCause().getClass());
    expect(List.of(), client.holders(name));
  }

  @Test
  public void aShutdownEndsADispatcherWhoseHoldsOverlap() throws Exception {
    Holdfast own = cluster.client();
    Hold first = own.acquire(uniqueName());
    Checks.Task shutdown = beginShutdown(own);
    Hold second = own.acquire(uniqueName());
    first.close();
    expect("closed", expectThrows(HoldfastException.class, () -> own.acquire(uniqueName())).code());
    second.close();
    shutdown.join();
  }

  @Test
  public void aShutdownWaitsForReleaseAll() throws Exception {
    String name = uniqueName();
    Holdfast own = builder().as(name).build();
    own.acquire(name);
    Checks.Task shutdown = beginShutdown(own);
    own.releaseAll();
    shutdown.join();
    expect(List.of(), client.holders(name));
  }

  @Test
  public void beginShutdownRejectsNewCallsButKeepsHolds() throws Exception {
    Hold hold = client.acquireAsync(LockRequest.of(uniqueName())).get();
    client.beginShutdown(Duration.ofHours(1));
    hold.wrap(() -> client.acquire(uniqueName())).call().close();
    expect("closed", expectThrows(HoldfastException.class, () -> client.acquire(uniqueName())).code());
    hold.close();
    expect(true, client.shutdown());
  }

  @Test
  @SuppressWarnings("deprecation")
  public void failIfInterruptedThrowsInPlaceOfTheInterruptStatus() throws Exception {
    LockRequest request = LockRequest.of(uniqueName());
    Job<RuntimeException> job = hold -> Thread.currentThread().interrupt();
    expectThrows(InterruptedException.class, () -> client.once(request, "k", Job.failIfInterrupted(job)));
    expect(List.of(false, true), List.of(Thread.interrupted(), client.once(request, "k", hold -> {})));
  }

  /** Returns once the client is draining. */
  private static Checks.Task beginShutdown(Holdfast own) throws Exception {
    Checks.Task shutdown = new Checks.Task(() -> expect(true, own.shutdown(Duration.ofHours(1))));
    Checks.until(() -> shutdown.thread.getState() == Thread.State.TIMED_WAITING);
    return shutdown;
  }

  private static Set<Thread> clientThreads() {
    return Thread.getAllStackTraces().keySet().stream()
        .filter(thread -> thread.getName().matches("holdfast-.*"))
        .collect(Collectors.toSet());
  }
}
