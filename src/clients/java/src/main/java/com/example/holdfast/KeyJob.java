package com.example.holdfast;

/** Works on one key of {@link Holdfast#divide}. */
@FunctionalInterface
public interface KeyJob {
  /**
   * Works until the thread is interrupted.
   *
   * @param key the key
   * @param hold the hold of the key's lock, which is released afterwards
   * @throws Exception if the work fails; it is then started again after a pause
   */
  void run(String key, Hold hold) throws Exception;
}
