package checks;

import static checks.Checks.elsewhere;
import static checks.Checks.expect;
import static checks.Checks.expectThrows;
import static checks.Checks.uniqueName;

import com.example.holdfast.Holdfast;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.junit.Test;
import org.junit.runner.RunWith;
import org.junit.runners.Parameterized;

/** The contracts of Lock and ReadWriteLock. Every test also runs against the JDK's locks, which are the oracle. */
@RunWith(Parameterized.class)
public final class LockContractTest extends WithCluster {
  private final Supplier<Lock> locks;
  private final Supplier<ReadWriteLock> readWriteLocks;
  private int counter;

  public LockContractTest(String subject) {
    boolean isOracle = subject.equals("JDK");
    locks = () -> isOracle ? new ReentrantLock(true) : client.getLock(uniqueName());
    readWriteLocks = () -> isOracle ? new ReentrantReadWriteLock(true) : client.getReadWriteLock(uniqueName());
  }

  @Parameterized.Parameters(name = "{0}")
  public static List<String> subjects() {
    return List.of("JDK", "Holdfast");
  }

  @Test
  public void isReentrantAndFreeAfterAsManyUnlocksAsLocks() throws Exception {
    Lock lock = locks.get();
    lock.lock();
    lock.lockInterruptibly();
    expect(true, lock.tryLock() && lock.tryLock(1, TimeUnit.SECONDS));
    for (int i = 0; i < 4; i++) {
      expect(false, isAvailable(lock));
      lock.unlock();
    }
    expect(true, isAvailable(lock));
    expectThrows(IllegalMonitorStateException.class, lock::unlock);
  }

  @Test
  public void rejectsAnUnlockByAnotherThread() throws Exception {
    Lock lock = locks.get();
    lock.lock();
    elsewhere(() -> expectThrows(IllegalMonitorStateException.class, lock::unlock));
    expect(false, isAvailable(lock));
  }

  @Test
  public void acquiresAFreeLockWhateverTheTimeout() throws Exception {
    Lock lock = locks.get();
    for (long nanos : new long[] {Long.MIN_VALUE, 0, 1, Long.MAX_VALUE}) {
      expect(true, lock.tryLock(nanos, TimeUnit.NANOSECONDS));
      lock.unlock();
    }
  }

  @Test
  public void failsATimedWaitNoEarlierThanItsTimeout() throws Exception {
    Lock lock = locks.get();
    lock.lock();
    long begun = System.nanoTime();
    expect(false, elsewhere(() -> lock.tryLock(150, TimeUnit.MILLISECONDS)));
    expect(true, System.nanoTime() - begun >= 150_000_000);
  }

  @Test
  public void throwsAndClearsAPendingInterruptEvenWhenReentering() throws Exception {
    Lock lock = locks.get();
    for (int held = 0; held < 2; held++, lock.lock()) {
      for (Checks.Body call : interruptibleCalls(lock)) {
        Thread.currentThread().interrupt();
        expectThrows(InterruptedException.class, call);
        expect(false, Thread.interrupted());
      }
    }
  }

  @Test
  public void endsAnInterruptibleWaitOnAnInterrupt() throws Exception {
    Lock lock = locks.get();
    lock.lock();
    for (Checks.Body call : interruptibleCalls(lock)) {
      Checks.Task waiter = new Checks.Task(() -> {
        expectThrows(InterruptedException.class, call);
        expect(false, Thread.interrupted());
      });
      waiter.untilBlocked().thread.interrupt();
      waiter.join();
    }
  }

  @Test
  public void ignoresAndPreservesAnInterruptInLockTryLockAndUnlock() throws Exception {
    Lock lock = locks.get();
    lock.lock();
    Checks.Task waiter = new Checks.Task(() -> {
      lock.lock();
      lock.unlock();
      expect(true, lock.tryLock());
      lock.unlock();
      expect(true, Thread.interrupted());
    });
    waiter.untilBlocked().thread.interrupt();
    lock.unlock();
    waiter.join();
    expect(true, isAvailable(lock));
  }

  @Test
  public void excludesTheTasksOfAPoolAndPublishesTheirWrites() throws Exception {
    Lock lock = locks.get();
    counter = 0;
    ExecutorService pool = Executors.newFixedThreadPool(8);
    Callable<Void> task = () -> {
      lock.lock();
      int read = counter;
      Thread.yield();
      counter = read + 1;
      lock.unlock();
      return null;
    };
    pool.invokeAll(Collections.nCopies(100, task));
    pool.shutdown();
    expect(100, counter);
  }

  @Test
  public void staysExclusiveAndEndsUpFreeWheneverItsUsersAreInterrupted() throws Exception {
    interruptAtRandom(locks.get());
  }

  @Test
  public void letsATimedWaitBreakACycle() throws Exception {
    Lock a = locks.get();
    Lock b = locks.get();
    CountDownLatch hasA = new CountDownLatch(1);
    b.lock();
    Checks.Task other = new Checks.Task(() -> {
      a.lock();
      hasA.countDown();
      expect(false, b.tryLock(400, TimeUnit.MILLISECONDS));
      a.unlock();
    });
    hasA.await();
    other.untilBlocked();
    a.lock();
    other.join();
  }

  private static void interruptAtRandom(Lock lock) throws Exception {
    AtomicInteger holders = new AtomicInteger();
    AtomicInteger grants = new AtomicInteger();
    AtomicInteger interrupts = new AtomicInteger();
    BooleanSupplier isOver = () -> grants.get() >= 50 && interrupts.get() >= 100;
    List<Checks.Task> users = new ArrayList<>();
    for (int i = 0; i < 4; i++) {
      users.add(new Checks.Task(() -> {
        while (!isOver.getAsBoolean()) {
          try {
            lock.lockInterruptibly();
          } catch (InterruptedException e) {
            interrupts.incrementAndGet();
            continue;
          }
          expect(1, holders.incrementAndGet());
          grants.incrementAndGet();
          Thread.yield();
          holders.decrementAndGet();
          lock.unlock();
        }
      }));
    }
    Random random = new Random();
    while (users.stream().allMatch(user -> user.thread.isAlive())) {
      LockSupport.parkNanos(random.nextInt(5_000_000));
      users.get(random.nextInt(users.size())).thread.interrupt();
    }
    for (Checks.Task user : users) {
      user.join();
    }
    expect(true, lock.tryLock(20, TimeUnit.SECONDS));
  }

  @Test
  public void admitsReadersTogetherAndAWriterAlone() throws Exception {
    ReadWriteLock lock = readWriteLocks.get();
    lock.readLock().lock();
    expect(List.of(true, false), List.of(isAvailable(lock.readLock()), isAvailable(lock.writeLock())));
    lock.readLock().unlock();
    lock.writeLock().lock();
    expect(List.of(false, false), List.of(isAvailable(lock.readLock()), isAvailable(lock.writeLock())));
  }

  @Test
  public void letsAReaderReenterWhileAWriterWaits() throws Exception {
    ReadWriteLock lock = readWriteLocks.get();
    lock.readLock().lock();
    Checks.Task writer = new Checks.Task(lock.writeLock()::lock).untilBlocked();
    expect(true, lock.readLock().tryLock(10, TimeUnit.SECONDS));
    lock.readLock().unlock();
    expect(true, writer.thread.isAlive());
    lock.readLock().unlock();
    writer.join();
  }

  @Test
  public void letsAWriterDowngradeButNoReaderUpgrade() throws Exception {
    ReadWriteLock lock = readWriteLocks.get();
    lock.writeLock().lock();
    lock.readLock().lock();
    expect(true, lock.writeLock().tryLock());
    lock.writeLock().unlock();
    lock.writeLock().unlock();
    expect(false, isAvailable(lock.writeLock()));
    expect(false, lock.writeLock().tryLock() || lock.writeLock().tryLock(10, TimeUnit.MILLISECONDS));
    lock.readLock().unlock();
    expect(true, isAvailable(lock.writeLock()));
  }

  @Test
  public void rejectsAnUnlockOfTheOtherSideAndConditionsForReaders() throws Exception {
    ReadWriteLock lock = readWriteLocks.get();
    lock.readLock().lock();
    expectThrows(IllegalMonitorStateException.class, lock.writeLock()::unlock);
    lock.readLock().unlock();
    lock.writeLock().lock();
    expectThrows(IllegalMonitorStateException.class, lock.readLock()::unlock);
    expectThrows(UnsupportedOperationException.class, lock.readLock()::newCondition);
  }

  private static List<Checks.Body> interruptibleCalls(Lock lock) {
    return List.of(lock::lockInterruptibly, () -> lock.tryLock(1, TimeUnit.HOURS));
  }

  /** Returns true if another thread can acquire the lock now. */
  static boolean isAvailable(Lock lock) throws Exception {
    return elsewhere(() -> {
      boolean isAcquired = lock.tryLock();
      if (isAcquired) {
        lock.unlock();
      }
      return isAcquired;
    });
  }
}
