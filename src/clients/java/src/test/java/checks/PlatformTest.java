package checks;

import static checks.Checks.expect;
import static checks.Checks.expectThrows;
import static checks.Checks.uniqueName;

import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.LockLostException;
import com.example.holdfast.LockRequest;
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
import org.junit.Assume;
import org.junit.Test;

/** What depends on the JDK's version. */
public final class PlatformTest extends WithCluster {
  @Test
  public void aLockExcludesTasksOfTheCommonPool() throws Exception {
    contend(client, ForkJoinPool.commonPool());
  }

  @Test
  public void aLockExcludesVirtualThreads() throws Exception {
    Assume.assumeTrue(Runtime.version().feature() >= 21);
    contend(client, (ExecutorService) Executors.class.getMethod("newVirtualThreadPerTaskExecutor").invoke(null));
  }

  @Test
  public void closingALostHoldClearsItsInterruptButNotAnEarlierOneOfTheApplication() throws Exception {
    for (boolean isInterrupted : List.of(false, true)) {
      Hold hold = client.acquire(LockRequest.of(uniqueName()).maxHold(Duration.ofSeconds(1)));
      hold.lost().get();
      if (isInterrupted) {
        Thread.currentThread().interrupt();
      }
      expectThrows(LockLostException.class, hold.interruptOnLoss()::close);
      expect(isInterrupted, Thread.interrupted());
    }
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
