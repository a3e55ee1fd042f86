package com.example.holdfast;

import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.function.BiConsumer;
import java.util.function.UnaryOperator;

/** The keys of {@link Holdfast#divide}, and its options. It is immutable. */
public final class Keys {
  final Callable<? extends Collection<String>> source;
  final long refreshMs;
  /** May be null. */
  final BiConsumer<String, Throwable> errorListener;
  final UnaryOperator<LockRequest> options;

  private Keys(
      Callable<? extends Collection<String>> source, long refreshMs, BiConsumer<String, Throwable> errorListener,
      UnaryOperator<LockRequest> options) {
    this.source = Objects.requireNonNull(source);
    this.refreshMs = refreshMs;
    this.errorListener = errorListener;
    this.options = Objects.requireNonNull(options);
  }

  /**
   * Uses fixed keys.
   *
   * @param keys any strings
   * @return the keys
   */
  public static Keys of(Collection<String> keys) {
    List<String> copy = List.copyOf(keys);
    return from(() -> copy, Duration.ofDays(1));
  }

  /**
   * Uses keys that change. If a later call of the source fails, the last keys stay in use.
   *
   * @param source returns the current keys
   * @param refresh how often it is called; zero means every five seconds
   * @return the keys
   */
  public static Keys from(Callable<? extends Collection<String>> source, Duration refresh) {
    long refreshMs = refresh.isNegative() || refresh.isZero() ? 5_000 : Clock.toMillis(refresh);
    return new Keys(source, refreshMs, null, UnaryOperator.identity());
  }

  /**
   * Receives the failures, which are otherwise logged as warnings.
   *
   * @param listener gets the key whose job has failed, or null if the source has; it may be called concurrently
   * @return a copy with the listener
   */
  public Keys errorListener(BiConsumer<String, Throwable> listener) {
    return new Keys(source, refreshMs, listener, options);
  }

  /**
   * Sets the options of each key's lock.
   *
   * @param change such as {@code request -> request.lockDelay(Duration.ZERO)}
   * @return a copy with the options
   */
  public Keys lockOptions(UnaryOperator<LockRequest> change) {
    return new Keys(source, refreshMs, errorListener, change);
  }
}
