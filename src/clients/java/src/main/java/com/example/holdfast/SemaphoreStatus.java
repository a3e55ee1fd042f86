package com.example.holdfast;

/** A semaphore's capacity and use. See {@link Holdfast#semaphoreStatus}. */
public final class SemaphoreStatus {
  private final Json view;

  SemaphoreStatus(Json view) {
    this.view = view;
  }

  /**
   * Returns the limit.
   *
   * @return the total number of permits
   */
  public int capacity() {
    return (int) view.number("capacity");
  }

  /**
   * Counts the permits that are held.
   *
   * @return their number, which exceeds the capacity if that was lowered
   */
  public int held() {
    return (int) (capacity() - view.number("available") - view.number("cooling"));
  }

  /**
   * Counts the free permits.
   *
   * @return their number, which excludes those in a lock-delay
   */
  public int available() {
    return (int) Math.max(0, view.number("available"));
  }

  /**
   * Counts the waiting claims.
   *
   * @return the length of the queue
   */
  public int waiting() {
    return (int) view.number("queueLength");
  }

  /**
   * Tells where the capacity comes from.
   *
   * @return true if {@link Holdfast#setCapacity} or an operator has set it
   */
  public boolean isSet() {
    return view.isTrue("isSet");
  }

  @Override
  public String toString() {
    return held() + " of " + capacity() + " permits held, " + waiting() + " waiting";
  }
}
