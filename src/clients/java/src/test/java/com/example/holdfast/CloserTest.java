package com.example.holdfast;

import static org.junit.Assert.assertEquals;

import java.time.temporal.ChronoUnit;
import org.junit.Test;

/** How long a shutdown spares a leader's job. */
public final class CloserTest {
  @Test
  public void treatsAHugeTimeoutAsNoDeadline() {
    assertEquals(43_200_000, Closer.graceMs(86_400_000));
    assertEquals(15_000, Closer.graceMs(86_400_001));
    assertEquals(15_000, Closer.graceMs(Clock.toMillis(ChronoUnit.FOREVER.getDuration())));
  }
}
