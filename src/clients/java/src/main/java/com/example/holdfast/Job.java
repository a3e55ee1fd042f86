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

  /**
   * Makes a job fail if it returns while its thread is interrupted.
   *
   * @param <E> the job's checked exception
   * @param job the job, which must restore the interrupt status if it catches InterruptedException
   * @return a job that throws InterruptedException in that case
   * @deprecated {@link Holdfast#once} never records such a job, so pass the job itself.
   */
  @Deprecated
  static <E extends Exception> Job<E> failIfInterrupted(Job<E> job) {
    return hold -> {
      job.run(hold);
      if (Thread.interrupted()) {
        throw new InterruptedException("The job was interrupted, and stays due.");
      }
    };
  }
}
