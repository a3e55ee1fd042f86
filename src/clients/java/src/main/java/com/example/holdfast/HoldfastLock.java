package com.example.holdfast;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;

/**
 * A fair, cluster-wide {@link Lock} that is reentrant per thread. All instances of one client with the same name are
 * the same lock. It has no conditions.
 *
 * <p>Unlike a local lock, it can be lost. Locking it again or fully unlocking it then throws {@link LockLostException},
 * and {@link #hold} reports the loss earlier. The locking methods throw {@link UnavailableException} if no node
 * responds, and those without a timeout throw {@link DeadlockException} instead of waiting forever.
 */
public final class HoldfastLock implements Lock {
  /** Orders an unlock before the next lock in the memory model, even if they use different clients. */
  private static final AtomicInteger BARRIER = new AtomicInteger();

  private final Acquirer acquirer;
  private final PerThread<Map<String, Entry>> entries;
  private final String name;
  private final boolean isShared;
  private final LockRequest request;

  /** One thread's hold on one name, and how often it has locked each side. */
  static final class Entry {
    private final Hold hold;
    private int reads;
    private int writes;

    private Entry(Hold hold) {
      this.hold = hold;
    }
  }

  HoldfastLock(Acquirer acquirer, PerThread<Map<String, Entry>> entries, String name, boolean isShared) {
    if (acquirer.sessions.named != null) {
      throw new IllegalStateException("A named holder's threads share its locks. Use a client without as().");
    }
    this.acquirer = acquirer;
    this.entries = entries;
    this.isShared = isShared;
    request = LockRequest.of(isShared ? Resource.shared(name) : Resource.lock(name));
    this.name = request.toString();
  }

  @Override
  public void lock() {
    checkNoUpgrade();
    if (!reenter()) {
      enter(acquirer.acquireUninterruptibly(request, Ownership.HOLD_AND_WAIT));
    }
  }

  @Override
  public void lockInterruptibly() throws InterruptedException {
    checkInterrupt();
    checkNoUpgrade();
    if (!reenter()) {
      enter(acquirer.acquire(request, Ownership.HOLD_AND_WAIT));
    }
  }

  /** Acquires the lock if it is available and has no waiters. This takes one round trip to the cluster. */
  @Override
  public boolean tryLock() {
    LockRequest attempt = request.waitAtMost(Duration.ZERO);
    try {
      return !isUpgrade() && (reenter() || enter(acquirer.acquireUninterruptibly(attempt, Ownership.HOLD)));
    } catch (NotAcquiredException e) {
      return false;
    }
  }

  /** Waits for the lock as {@link LockRequest#waitAtMost} describes. */
  @Override
  public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
    checkInterrupt();
    if (isUpgrade()) {
      unit.sleep(time);
      return false;
    }
    Duration wait = Duration.ofNanos(Math.max(0, unit.toNanos(time)));
    try {
      return reenter() || enter(acquirer.acquire(request.waitAtMost(wait), Ownership.HOLD));
    } catch (NotAcquiredException e) {
      return false;
    }
  }

  /**
   * Releases the lock once the thread has unlocked it as often as it has locked it.
   *
   * @throws IllegalMonitorStateException if the thread has not locked it
   * @throws LockLostException if this was the last unlock, and the lock had been lost
   */
  @Override
  public void unlock() {
    Entry entry = ownEntry();
    count(entry, -1);
    if (entry.reads == 0 && entry.writes == 0) {
      entries.get().remove(name);
      BARRIER.incrementAndGet();
      entry.hold.close();
    }
  }

  /**
   * Conditions are not supported.
   *
   * @throws UnsupportedOperationException always
   */
  @Override
  public Condition newCondition() {
    throw new UnsupportedOperationException("A Holdfast lock has no conditions.");
  }

  /**
   * Gives access to the fencing token, the note and loss notifications. Do not close the result; call {@link #unlock}.
   *
   * @return the calling thread's hold
   * @throws IllegalMonitorStateException if the thread has not locked this lock
   */
  public Hold hold() {
    return ownEntry().hold;
  }

  /**
   * Counts the calling thread's locks that it has not yet unlocked, even if the lock was lost.
   *
   * @return the count
   */
  public int getHoldCount() {
    Entry entry = entries.get().get(name);
    return entry == null ? 0 : isShared ? entry.reads : entry.writes;
  }

  /**
   * Tests whether the calling thread must still call {@link #unlock}. To detect a loss, use {@link #hold}.
   *
   * @return true if the hold count is not 0
   */
  public boolean isHeldByCurrentThread() {
    return getHoldCount() > 0;
  }

  @Override
  public String toString() {
    return (isShared ? "read lock " : "lock ") + name;
  }

  private Entry ownEntry() {
    if (!isHeldByCurrentThread()) {
      throw new IllegalMonitorStateException("The current thread does not hold the " + this + ".");
    }
    return entries.get().get(name);
  }

  private boolean reenter() {
    Entry entry = entries.get().get(name);
    if (entry != null) {
      entry.hold.check();
      count(entry, 1);
    }
    return entry != null;
  }

  private boolean enter(Hold hold) {
    BARRIER.get();
    Entry entry = new Entry(hold);
    count(entry, 1);
    entries.get().put(name, entry);
    return true;
  }

  private void count(Entry entry, int change) {
    if (isShared) {
      entry.reads = Math.addExact(entry.reads, change);
    } else {
      entry.writes = Math.addExact(entry.writes, change);
    }
  }

  private boolean isUpgrade() {
    Entry entry = entries.get().get(name);
    return !isShared && entry != null && entry.writes == 0;
  }

  private void checkNoUpgrade() {
    if (isUpgrade()) {
      throw new DeadlockException("deadlock", "Cannot upgrade the read lock " + name + ". Unlock it first.", "");
    }
  }

  private static void checkInterrupt() throws InterruptedException {
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
  }
}
