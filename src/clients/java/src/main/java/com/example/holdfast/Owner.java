package com.example.holdfast;

import java.util.concurrent.atomic.AtomicLong;

/**
 * A thread, as the unit of the cluster's deadlock detection. The cluster assumes that a waiting owner releases nothing,
 * so only holds that are bound to their thread have an owner. Confined to the loop.
 */
final class Owner {
  private static final AtomicLong COUNT = new AtomicLong();

  final String id = "thread-" + COUNT.incrementAndGet();
  /** Releases in flight. While there are any, a new claim must not join this owner, or it could be rejected falsely. */
  int releasing;
  /** Claims that are held or requested. */
  int claims;
}
