package com.example.holdfast;

/** What a call attributes to its thread for deadlock detection. See {@link Owner}. */
enum Ownership {
  /** Any thread may release the hold. */
  NONE,
  /** Only the hold. The wait ends by itself, so a cycle through it is not a deadlock. */
  HOLD,
  HOLD_AND_WAIT
}
