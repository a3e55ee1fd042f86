package checks;

import static checks.Checks.expect;
import static checks.Checks.expectThrows;
import static checks.Checks.test;
import static checks.Checks.uniqueName;

import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.LockLostException;
import com.example.holdfast.LockRequest;
import java.security.Security;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;

/** What depends on the JDK's version. It runs on the oldest and the newest, against {@code HOLDFAST_ENDPOINTS}. */
final class PlatformChecks {
  private PlatformChecks() {}

  public static void main(String[] args) throws Exception {
    Security.setProperty("networkaddress.cache.ttl", "-1");
    CloseChecks.testLeaks();
    TransportChecks.run();
    try (Holdfast client = Holdfast.create()) {
      CloseChecks.run(client);
      AsyncChecks.run(client);
      testInterrupts(client);
      test("a lock excludes tasks of the common pool", () -> contend(client, ForkJoinPool.commonPool()));
      if (Runtime.version().feature() >= 21) {
        Object virtual = Executors.class.getMethod("newVirtualThreadPerTaskExecutor").invoke(null);
        test("a lock excludes virtual threads", () -> contend(client, (ExecutorService) virtual));
      }
    }
    Checks.exit();
  }

  private static void testInterrupts(Holdfast client) {
    test("closing a lost hold clears its interrupt, but not an earlier one of the application", () -> {
      for (boolean isInterrupted : List.of(false, true)) {
        Hold hold = client.acquire(LockRequest.of(uniqueName()).maxHold(Duration.ofSeconds(1)));
        hold.lost().get();
        if (isInterrupted) {
          Thread.currentThread().interrupt();
        }
        expectThrows(LockLostException.class, hold.interruptOnLoss()::close);
        expect(isInterrupted, Thread.interrupted());
      }
    });
  }

  private static void contend(Holdfast client, Executor executor) throws Exception {
    Lock lock = client.getLock(uniqueName());
    AtomicInteger inside = new AtomicInteger();
    List<FutureTask<Integer>> tasks = new ArrayList<>();
    for (int i = 0; i < 30; i++) {
      tasks.add(new FutureTask<>(() -> {
        lock.lock();
        try {
          inside.incrementAndGet();
          client.withLock(LockRequest.of(uniqueName()), Hold::fence);
          return inside.getAndDecrement();
        } finally {
          lock.unlock();
        }
      }));
    }
    tasks.forEach(executor::execute);
    for (FutureTask<Integer> task : tasks) {
      expect(1, task.get());
    }
  }
}
