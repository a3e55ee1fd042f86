package checks;

import static checks.Checks.expect;
import static checks.Checks.expectThrows;
import static checks.Checks.test;
import static checks.Checks.uniqueName;

import com.example.holdfast.FailedWait;
import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.HoldfastException;
import com.example.holdfast.LeaderLatch;
import com.example.holdfast.LockEvent;
import com.example.holdfast.LockRequest;
import com.example.holdfast.NotAcquiredException;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Futures, failed waits and the leader latch. */
final class AsyncChecks {
  private final Semaphore waits = new Semaphore(0);
  private final BlockingQueue<FailedWait> failures = new LinkedBlockingQueue<>();
  private final Holdfast other;
  private final Holdfast client;

  private AsyncChecks(Holdfast other) {
    this.other = other;
    client = Holdfast.builder().waitFailedListener(failures::add).listener(event -> {
      if (event.kind() == LockEvent.Kind.WAITING) {
        waits.release();
      }
    }).build();
  }

  static void run(Holdfast other) {
    AsyncChecks checks = new AsyncChecks(other);
    checks.testFailedWaits();
    checks.testWithLockAsync();
    checks.testLatch();
    checks.client.close();
  }

  private void testFailedWaits() {
    test("a derived stage that times out or is canceled leaves the queue", () -> {
      LockRequest request = LockRequest.of(uniqueName());
      Hold blocker = other.acquire(request);
      CompletableFuture<Void> timed = client.acquireAsync(request).thenApply(hold -> hold).thenAccept(Hold::close);
      CompletableFuture<Void> canceled = client.acquireAsync(request).thenAcceptAsync(Hold::close);
      waits.acquire(2);
      timed.orTimeout(1, TimeUnit.MILLISECONDS);
      canceled.cancel(true);
      expect(TimeoutException.class, expectThrows(ExecutionException.class, timed::get).getCause().getClass());
      expect(List.of("cancelled", "cancelled"), List.of(nextFailure(), nextFailure()));
      blocker.close();
      other.acquire(request).close();
    });
    test("reports a failed wait only if it reported the wait", () -> {
      LockRequest request = LockRequest.of(uniqueName());
      Hold blocker = other.acquire(request);
      expectThrows(NotAcquiredException.class, () -> client.acquire(request.waitAtMost(Duration.ZERO)));
      expect(null, failures.poll());
      expectThrows(NotAcquiredException.class, () -> client.acquire(request.waitAtMost(Duration.ofMillis(1))));
      expect(List.of(request.toString(), "wait-timeout"), List.of(failures.element().name(), nextFailure()));
      Checks.Task waiter =
          new Checks.Task(() -> expectThrows(InterruptedException.class, () -> client.acquire(request)));
      waits.acquire(2);
      waiter.thread.interrupt();
      waiter.join();
      expect(InterruptedException.class, failures.remove().cause().getClass());
      CompletableFuture<Void> granted = client.acquireAsync(request).thenAccept(Hold::close);
      waits.acquire();
      blocker.close();
      granted.get();
      expect(null, failures.poll());
    });
  }

  private void testWithLockAsync() {
    test("withLockAsync holds until its stage completes, even if the result is canceled", () -> {
      String name = uniqueName();
      CompletableFuture<Hold> started = new CompletableFuture<>();
      CompletableFuture<String> stage = new CompletableFuture<>();
      CompletableFuture<String> result = client.withLockAsync(LockRequest.of(name), hold -> {
        started.complete(hold);
        return stage;
      });
      started.get();
      result.cancel(true);
      expect(List.of(false, true), List.of(other.getLock(name).tryLock(), started.get().isValid()));
      stage.complete("done");
      other.acquire(name).close();
    });
    test("withLockAsync releases before it returns a result or a failure", () -> {
      LockRequest request = LockRequest.of(uniqueName());
      expect("done", client.withLockAsync(request, hold -> CompletableFuture.completedFuture("done")).get());
      expect(List.of(), other.holders(request.toString()));
      IOException failure = new IOException();
      CompletableFuture<Object> failed = client.withLockAsync(request, hold -> CompletableFuture.failedFuture(failure));
      expect(failure, expectThrows(ExecutionException.class, failed::get).getCause());
      expectThrows(ExecutionException.class, client.withLockAsync(request, hold -> null)::get);
      expect(List.of(), other.holders(request.toString()));
    });
  }

  private void testLatch() {
    test("one latch leads at a time, and closing it hands over", () -> {
      String name = uniqueName();
      LeaderLatch first = other.leaderLatch(name, "first");
      expect(true, first.leader().isEmpty());
      Checks.until(first.start()::hasLeadership);
      waits.drainPermits();
      try (LeaderLatch second = client.leaderLatch(name, "second").start()) {
        waits.acquire();
        expect(List.of(false, "first"), List.of(second.hasLeadership(), second.leader().orElseThrow().value()));
        first.close();
        expect(false, first.hasLeadership());
        Checks.until(second::hasLeadership);
        expectThrows(IllegalStateException.class, second::start);
      }
      expect(true, first.leader().isEmpty());
    });
  }

  private String nextFailure() throws InterruptedException {
    return ((HoldfastException) failures.take().cause()).code();
  }
}
