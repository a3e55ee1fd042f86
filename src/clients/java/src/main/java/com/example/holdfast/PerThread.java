package com.example.holdfast;

import java.util.Map;
import java.util.WeakHashMap;
import java.util.function.Supplier;

/**
 * Like a {@link ThreadLocal}, but stores nothing in the thread. An entry in a server's pooled thread would keep an
 * undeployed application's class loader alive.
 */
final class PerThread<T> {
  private final Map<Thread, T> values = new WeakHashMap<>();
  private final Supplier<T> initial;

  PerThread(Supplier<T> initial) {
    this.initial = initial;
  }

  synchronized T get() {
    return values.computeIfAbsent(Thread.currentThread(), thread -> initial.get());
  }
}
