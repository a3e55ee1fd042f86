package checks;

import static checks.Checks.expect;
import static checks.Checks.expectThrows;
import static checks.Checks.uniqueName;

import com.example.holdfast.FailedWait;
import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.HoldfastException;
import com.example.holdfast.LeaderLatch;
import com.example.holdfast.LockEvent;
import com.example.holdfast.LockRequest;
import com.example.holdfast.NotAcquiredException;
import com.example.holdfast.UnavailableException;
import com.example.holdfast.testing.TestCluster;
import java.io.IOException;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.After;
import org.junit.Test;

/** Futures, failed waits and the leader latch. */
public final class AsyncTest extends WithCluster {
  private final Semaphore waits = new Semaphore(0);
  private final BlockingQueue<FailedWait> failures = new LinkedBlockingQueue<>();
  private final Holdfast watched = builder().waitFailedListener(failures::add).listener(event -> {
    if (event.kind() == LockEvent.Kind.WAITING) {
      waits.release();
    }
  }).build();

  @After
  public void closeWatched() {
    watched.close();
  }

  @Test
  public void aDerivedStageThatTimesOutOrIsCanceledLeavesTheQueue() throws Exception {
    LockRequest request = LockRequest.of(uniqueName());
    Hold blocker = client.acquire(request);
    CompletableFuture<Void> timed = watched.acquireAsync(request).thenApply(hold -> hold).thenAccept(Hold::close);
    CompletableFuture<Void> canceled = watched.acquireAsync(request).thenAcceptAsync(Hold::close);
    waits.acquire(2);
    timed.orTimeout(1, TimeUnit.MILLISECONDS);
    canceled.cancel(true);
    expect(TimeoutException.class, expectThrows(ExecutionException.class, timed::get).getCause().getClass());
    expect(List.of("cancelled", "cancelled"), List.of(nextFailure(), nextFailure()));
    blocker.close();
    client.acquire(request).close();
  }

  @Test
  public void reportsAFailedWaitOnlyIfItReportedTheWait() throws Exception {
    LockRequest request = LockRequest.of(uniqueName());
    Hold blocker = client.acquire(request);
    expectThrows(NotAcquiredException.class, () -> watched.acquire(request.waitAtMost(Duration.ZERO)));
    expect(null, failures.poll());
    expectThrows(NotAcquiredException.class, () -> watched.acquire(request.waitAtMost(Duration.ofMillis(1))));
    expect(List.of(request.toString(), "wait-timeout"), List.of(failures.element().name(), nextFailure()));
    Checks.Task waiter =
        new Checks.Task(() -> expectThrows(InterruptedException.class, () -> watched.acquire(request)));
    waits.acquire(2);
    waiter.thread.interrupt();
    waiter.join();
    expect(InterruptedException.class, failures.remove().cause().getClass());
    CompletableFuture<Void> granted = watched.acquireAsync(request).thenAccept(Hold::close);
    waits.acquire();
    blocker.close();
    granted.get();
    expect(null, failures.poll());
  }

  @Test
  public void withLockAsyncNeedsNoThreadPerPendingRelease() throws Exception {
    TestCluster own = TestCluster.start();
    try (Holdfast cutOff = Holdfast.builder().endpoints(own.endpoint()).timeout(Duration.ofSeconds(5)).build()) {
      CompletableFuture<String> stage = new CompletableFuture<>();
      CountDownLatch started = new CountDownLatch(400);
      CompletableFuture<?>[] results = new CompletableFuture<?>[400];
      Arrays.setAll(results, i -> cutOff.withLockAsync(LockRequest.of(uniqueName()), hold -> {
        started.countDown();
        return stage;
      }));
      started.await();
      own.close();
      int before = Thread.activeCount();

      stage.complete("done");
      CompletableFuture.allOf(results).get();

      // Idle threads last for a minute.
      expect(true, Thread.activeCount() - before < results.length / 2);
    } finally {
      own.close();
    }
  }

  @Test
  public void aSpentDeadlineStillTriesOnce() throws Exception {
    while (true) {
      try {
        client.acquire(LockRequest.of(uniqueName()).deadline(Duration.ofMillis(-5))).close();
        return;
      } catch (UnavailableException e) {
        // A busy host can take longer than the try has.
      }
    }
  }

  @Test
  public void withLockAsyncHoldsUntilItsStageCompletesEvenIfTheResultIsCanceled() throws Exception {
    String name = uniqueName();
    CompletableFuture<Hold> started = new CompletableFuture<>();
    CompletableFuture<String> stage = new CompletableFuture<>();
    CompletableFuture<String> result = watched.withLockAsync(LockRequest.of(name), hold -> {
      started.complete(hold);
      return stage;
    });
    started.get();
    result.cancel(true);
    expect(List.of(false, true), List.of(client.getLock(name).tryLock(), started.get().isValid()));
    stage.complete("done");
    client.acquire(name).close();
  }

  @Test
  public void aDerivedStageThatEndsEarlyDoesNotCancelWorkThatHasStarted() throws Exception {
    CountDownLatch started = new CountDownLatch(1);
    CompletableFuture<String> stage = new CompletableFuture<>();
    CompletableFuture<String> result = client.withLockAsync(LockRequest.of(uniqueName()), hold -> {
      started.countDown();
      return stage;
    });
    started.await();
    result.thenApply(value -> "late").complete("early");
    stage.complete("done");
    expect("done", result.get());
  }

  @Test
  public void aGrantStaysHeldAlthoughTheApplicationKeepsNoReferenceToIt() throws Exception {
    String name = uniqueName();
    Hold blocker = watched.acquire(name);
    CompletableFuture<Void> granted =
        CompletableFuture.completedFuture(LockRequest.of(name)).thenCompose(client::acquireAsync).thenRun(() -> {});
    blocker.close();
    granted.get();
    for (int round = 0; round < 3; round++) {
      System.gc();
      expect(false, watched.getLock(name).tryLock(500, TimeUnit.MILLISECONDS));
    }
  }

  @Test
  public void withLockAsyncReleasesBeforeItReturnsAResultOrAFailure() throws Exception {
    LockRequest request = LockRequest.of(uniqueName());
    expect("done", watched.withLockAsync(request, hold -> CompletableFuture.completedFuture("done")).get());
    expect(List.of(), client.holders(request.toString()));
    IOException failure = new IOException();
    CompletableFuture<Object> failed = watched.withLockAsync(request, hold -> CompletableFuture.failedFuture(failure));
    expect(failure, expectThrows(ExecutionException.class, failed::get).getCause());
    expectThrows(ExecutionException.class, watched.withLockAsync(request, hold -> null)::get);
    expect(List.of(), client.holders(request.toString()));
  }

  @Test
  public void aLatchCanBeAwaitedKnowsItsFencingTokenAndNotifiesItsListenerBeforeItResigns() throws Exception {
    String name = uniqueName();
    BlockingQueue<Boolean> changes = new LinkedBlockingQueue<>();
    Hold blocker = client.acquire(name);
    LeaderLatch latch = watched.leaderLatch(name, "a").listener(changes::add).start();
    expect(List.of(false, true), List.of(latch.await(Duration.ofMillis(1)), latch.fence().isEmpty()));
    blocker.close();
    latch.await();
    expect(client.holders(name).get(0).fence(), latch.fence().getAsLong());
    latch.close();
    expect(List.of(true, false), List.copyOf(changes));
    expectThrows(HoldfastException.class, latch::await);
  }

  @Test
  public void oneLatchLeadsAtATimeAndClosingItHandsOver() throws Exception {
    String name = uniqueName();
    LeaderLatch first = client.leaderLatch(name, "first");
    expect(true, first.leader().isEmpty());
    Checks.until(first.start()::hasLeadership);
    waits.drainPermits();
    try (LeaderLatch second = watched.leaderLatch(name, "second").start()) {
      waits.acquire();
      expect(List.of(false, "first"), List.of(second.hasLeadership(), second.leader().orElseThrow().value()));
      first.close();
      expect(false, first.hasLeadership());
      Checks.until(second::hasLeadership);
      expectThrows(IllegalStateException.class, second::start);
    }
    expect(true, first.leader().isEmpty());
  }

  private String nextFailure() throws InterruptedException {
    return ((HoldfastException) failures.take().cause()).code();
  }
}
