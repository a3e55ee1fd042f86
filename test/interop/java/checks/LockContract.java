package checks;

import static checks.Checks.elsewhere;
import static checks.Checks.expect;
import static checks.Checks.expectThrows;
import static checks.Checks.test;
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

/** The contracts of Lock and ReadWriteLock. Every test also runs against the JDK's locks, which are the oracle. */
final class LockContract {
  private static int counter;

  private LockContract() {}

  static void run(Holdfast client) {
    testLock("ReentrantLock", () -> new ReentrantLock(true));
    testLock("HoldfastLock", () -> client.getLock(uniqueName()));
    testReadWriteLock("ReentrantReadWriteLock", () -> new ReentrantReadWriteLock(true));
    testReadWriteLock("HoldfastReadWriteLock", () -> client.getReadWriteLock(uniqueName()));
  }

  private static void testLock(String subject, Supplier<Lock> locks) {
    test(subject + " is reentrant, and free after as many unlocks as locks", () -> {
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
    });
    test(subject + " rejects an unlock by another thread", () -> {
      Lock lock = locks.get();
      lock.lock();
      elsewhere(() -> expectThrows(IllegalMonitorStateException.class, lock::unlock));
      expect(false, isAvailable(lock));
    });
    test(subject + " acquires a free lock whatever the timeout", () -> {
      Lock lock = locks.get();
      for (long nanos : new long[] {Long.MIN_VALUE, 0, 1, Long.MAX_VALUE}) {
        expect(true, lock.tryLock(nanos, TimeUnit.NANOSECONDS));
        lock.unlock();
      }
    });
    test(subject + " fails a timed wait no earlier than its timeout", () -> {
      Lock lock = locks.get();
      lock.lock();
      long begun = System.nanoTime();
      expect(false, elsewhere(() -> lock.tryLock(150, TimeUnit.MILLISECONDS)));
      expect(true, System.nanoTime() - begun >= 150_000_000);
    });
    test(subject + " throws and clears a pending interrupt, even when reentering", () -> {
      Lock lock = locks.get();
      for (int held = 0; held < 2; held++, lock.lock()) {
        for (Checks.Body call : interruptibleCalls(lock)) {
          Thread.currentThread().interrupt();
          expectThrows(InterruptedException.class, call);
          expect(false, Thread.interrupted());
        }
      }
    });
    test(subject + " ends an interruptible wait on an interrupt", () -> {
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
    });
    test(subject + " ignores and preserves an interrupt in lock, tryLock and unlock", () -> {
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
    });
    test(subject + " excludes the tasks of a pool, and publishes their writes", () -> {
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
    });
    test(subject + " stays exclusive and ends up free, whenever its users are interrupted",
        () -> interruptAtRandom(locks.get()));
    test(subject + " lets a timed wait break a cycle", () -> {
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
    });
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

  private static void testReadWriteLock(String subject, Supplier<ReadWriteLock> locks) {
    test(subject + " admits readers together, and a writer alone", () -> {
      ReadWriteLock lock = locks.get();
      lock.readLock().lock();
      expect(List.of(true, false), List.of(isAvailable(lock.readLock()), isAvailable(lock.writeLock())));
      lock.readLock().unlock();
      lock.writeLock().lock();
      expect(List.of(false, false), List.of(isAvailable(lock.readLock()), isAvailable(lock.writeLock())));
    });
    test(subject + " lets a reader reenter while a writer waits", () -> {
      ReadWriteLock lock = locks.get();
      lock.readLock().lock();
      Checks.Task writer = new Checks.Task(lock.writeLock()::lock).untilBlocked();
      expect(true, lock.readLock().tryLock(10, TimeUnit.SECONDS));
      lock.readLock().unlock();
      expect(true, writer.thread.isAlive());
      lock.readLock().unlock();
      writer.join();
    });
    test(subject + " lets a writer downgrade, but no reader upgrade", () -> {
      ReadWriteLock lock = locks.get();
      lock.writeLock().lock();
      lock.readLock().lock();
      expect(true, lock.writeLock().tryLock());
      lock.writeLock().unlock();
      lock.writeLock().unlock();
      expect(false, isAvailable(lock.writeLock()));
      expect(false, lock.writeLock().tryLock() || lock.writeLock().tryLock(10, TimeUnit.MILLISECONDS));
      lock.readLock().unlock();
      expect(true, isAvailable(lock.writeLock()));
    });
    test(subject + " rejects an unlock of the other side, and conditions for readers", () -> {
      ReadWriteLock lock = locks.get();
      lock.readLock().lock();
      expectThrows(IllegalMonitorStateException.class, lock.writeLock()::unlock);
      lock.readLock().unlock();
      lock.writeLock().lock();
      expectThrows(IllegalMonitorStateException.class, lock.readLock()::unlock);
      expectThrows(UnsupportedOperationException.class, lock.readLock()::newCondition);
    });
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
