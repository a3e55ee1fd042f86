package com.example.holdfast;

import java.util.concurrent.locks.ReadWriteLock;

/**
 * A fair, cluster-wide {@link ReadWriteLock} whose sides are reentrant per thread.
 *
 * <p>A reader cannot upgrade. A writer can downgrade, by taking the read lock and then unlocking the write lock, but
 * other readers stay excluded until it has unlocked both.
 */
public final class HoldfastReadWriteLock implements ReadWriteLock {
  private final HoldfastLock readLock;
  private final HoldfastLock writeLock;

  HoldfastReadWriteLock(HoldfastLock readLock, HoldfastLock writeLock) {
    this.readLock = readLock;
    this.writeLock = writeLock;
  }

  @Override
  public HoldfastLock readLock() {
    return readLock;
  }

  @Override
  public HoldfastLock writeLock() {
    return writeLock;
  }
}
