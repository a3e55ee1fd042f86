import com.example.holdfast.DeadlockException;
import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.LockRequest;
import com.example.holdfast.NotAcquiredException;
import com.example.holdfast.Resource;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.locks.Lock;

/** Nests a shared lock in every form, without and with a waiting writer. Prints what it sees. */
final class NestedReads {
  private static final LockRequest READ = LockRequest.of(Resource.shared("app/nested/a"));
  private static final LockRequest OTHER = LockRequest.of("app/nested/b");
  private static final Holdfast CLIENT = Holdfast.create();

  private NestedReads() {}

  public static void main(String[] args) throws Exception {
    Holdfast rival = Holdfast.create();
    FutureTask<String> writer = CLIENT.withLock(READ, outer -> {
      readInEveryForm(outer);
      FutureTask<String> waiting = spawn(
          () -> rival.withLock(OTHER, b -> rival.withLock(LockRequest.of("app/nested/a"), a -> "written")));
      while (spawn(NestedReads::tryRead).get()) { // A call that is not nested yields to the writer.
        Thread.sleep(20);
      }
      readInEveryForm(outer);
      try {
        CLIENT.withLock(READ, inner -> CLIENT.withLock(OTHER, b -> null));
      } catch (DeadlockException e) {
        System.out.println(e.code());
      }
      return waiting;
    });
    System.out.println(writer.get());
  }

  private static void readInEveryForm(Hold outer) throws Exception {
    CLIENT.withLock(READ, inner -> CLIENT.withLock(READ, innermost -> null));
    CLIENT.acquire(READ).close();
    CLIENT.withLockAsync(READ, inner -> CompletableFuture.completedFuture(null)).get();
    Lock read = CLIENT.getReadWriteLock("app/nested/a").readLock();
    read.lock();
    read.unlock();
    System.out.println(tryRead() && spawn(outer.wrap(NestedReads::tryRead)).get());
  }

  private static boolean tryRead() throws InterruptedException {
    try {
      return CLIENT.withLock(READ.waitAtMost(Duration.ZERO), hold -> true);
    } catch (NotAcquiredException e) {
      return false;
    }
  }

  private static <T> FutureTask<T> spawn(Callable<T> work) {
    FutureTask<T> task = new FutureTask<>(work);
    new Thread(task).start();
    return task;
  }
}
