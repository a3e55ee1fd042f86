package checks;

import static checks.Checks.expect;
import static checks.Checks.expectThrows;
import static checks.Checks.test;
import static checks.Checks.uniqueName;

import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.LockLostException;
import com.example.holdfast.LockRequest;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.stream.Collectors;

/** What closing a client waits for, and what it leaves behind. */
final class CloseChecks {
  private CloseChecks() {}

  /** Must run while no other client is open. */
  static void testLeaks() {
    test("closed clients leave no thread", () -> {
      Holdfast own = Holdfast.create();
      Checks.until(own.leaderLatch(uniqueName(), "a").start()::hasLeadership);
      Hold hold = own.acquire(uniqueName());
      own.close();
      expectThrows(LockLostException.class, hold::close);
      for (Thread thread : clientThreads()) {
        thread.join(); // An idle thread of an open client outlives the test's limit.
      }
      expect(Set.of(), clientThreads());
    });
  }

  static void run(Holdfast other) {
    test("close() inside a function withdraws waits, and the function's return releases the lock", () -> {
      String name = uniqueName();
      String blocked = uniqueName();
      Hold blocker = other.acquire(blocked);
      CountDownLatch waiting = new CountDownLatch(2); // WAITING, and then GRANTED for the function.
      Holdfast own = Holdfast.builder().listener(event -> waiting.countDown()).build();
      own.acquireAsync(LockRequest.of(blocked));
      expectThrows(LockLostException.class, () -> own.withLock(LockRequest.of(name), hold -> {
        waiting.await();
        own.close();
        blocker.close();
        expect(List.of(false, 1), List.of(hold.isValid(), other.holders(name).size()));
        expect(List.of(), other.holders(blocked));
        return null;
      }));
      expect(List.of(), other.holders(name));
    });
    test("close() keeps the lock until the stage of withLockAsync completes", () -> {
      String name = uniqueName();
      Holdfast own = Holdfast.create();
      CompletableFuture<Hold> started = new CompletableFuture<>();
      CompletableFuture<Void> stage = new CompletableFuture<>();
      CompletableFuture<Void> result = own.withLockAsync(LockRequest.of(name), hold -> {
        started.complete(hold);
        return stage;
      });
      Hold hold = started.get();
      Checks.Task closing = new Checks.Task(own::close);
      hold.lost().get();
      expect(false, other.getLock(name).tryLock());
      stage.complete(null);
      closing.join();
      expect(LockLostException.class, expectThrows(ExecutionException.class, result::get).getCause().getClass());
      expect(List.of(), other.holders(name));
    });
  }

  private static Set<Thread> clientThreads() {
    return Thread.getAllStackTraces().keySet().stream()
        .filter(thread -> thread.getName().matches("holdfast-.*|HttpClient-.*"))
        .collect(Collectors.toSet());
  }
}
