package com.example.holdfast;

/**
 * Computes a result under a hold. It must not close the hold, or let another thread close it.
 *
 * @param <T> the result's type
 * @param <E> the checked exception that it may throw
 */
@FunctionalInterface
public interface Work<T, E extends Exception> {
  /**
   * Does the work.
   *
   * @param hold the hold, which is released afterwards
   * @return the result
   * @throws E if the work fails
   * @throws InterruptedException if the thread is interrupted
   */
  T run(Hold hold) throws E, InterruptedException;
}
