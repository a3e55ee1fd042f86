package com.example.holdfast;

/**
 * Like {@link Work}, but without a result.
 *
 * @param <E> the checked exception that it may throw
 */
@FunctionalInterface
public interface Job<E extends Exception> {
  /**
   * Runs the job.
   *
   * @param hold the hold, which is released afterwards
   * @throws E if the job fails
   * @throws InterruptedException if the thread is interrupted
   */
  void run(Hold hold) throws E, InterruptedException;
}
