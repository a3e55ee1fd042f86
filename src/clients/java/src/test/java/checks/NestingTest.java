package checks;

import static checks.Checks.expect;
import static checks.Checks.expectThrows;
import static checks.Checks.uniqueName;

import com.example.holdfast.DeadlockException;
import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.LockRequest;
import com.example.holdfast.Resource;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.Test;

/** Calls inside a hold that do not block its thread. */
public final class NestingTest extends WithCluster {
  private final Semaphore pages = new Semaphore(0);
  private final AtomicBoolean isOver = new AtomicBoolean();

  @Test
  public void readersThatStartOneAnotherLetAWriterIn() throws Exception {
    String name = uniqueName();
    crawl(LockRequest.of(Resource.shared(name)));
    pages.acquire(3);
    try (Holdfast writer = cluster.client(); Hold hold = writer.acquire(name)) {
      expect(true, hold.isValid());
    } finally {
      isOver.set(true);
    }
  }

  /** A reader holds its lock until the next one has it too, or for a second. */
  private CompletableFuture<Void> crawl(LockRequest request) {
    CompletableFuture<Void> granted = new CompletableFuture<>();
    client.withLockAsync(request, hold -> {
      pages.release();
      granted.completeOnTimeout(null, 20, TimeUnit.MILLISECONDS);
      return isOver.get() ? granted : crawl(request).completeOnTimeout(null, 1, TimeUnit.SECONDS);
    });
    return granted;
  }

  @Test
  public void aWrappedTaskThatItsHoldWaitsForFailsAsADeadlock() throws Exception {
    String name = uniqueName();
    try (Holdfast impatient = builder().timeout(Duration.ofSeconds(3)).build(); Hold hold = impatient.acquire(name)) {
      FutureTask<Hold> task = new FutureTask<>(hold.wrap(() -> impatient.acquire(name)));
      new Thread(task).start();

      expect(DeadlockException.class, expectThrows(ExecutionException.class, task::get).getCause().getClass());
    }
  }

  @Test
  public void aWrappedTaskGetsTheLockOnceItsHoldHasEnded() throws Exception {
    String name = uniqueName();
    try (Holdfast watched = builder().listener(event -> pages.release()).build()) {
      Hold hold = watched.acquire(name);
      FutureTask<Hold> task = new FutureTask<>(hold.wrap(() -> watched.acquire(name)));
      new Thread(task).start();
      pages.acquire(2); // The grant, and the task's wait.

      hold.close();

      task.get().close();
    }
  }
}
