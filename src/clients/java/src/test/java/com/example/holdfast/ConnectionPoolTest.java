package com.example.holdfast;

import static org.junit.Assert.assertNull;
import static org.junit.Assert.assertSame;

import java.net.InetAddress;
import org.junit.Test;

/** Which idle connections are reused. */
public final class ConnectionPoolTest {
  private final ConnectionPool pool = new ConnectionPool(Origin.parse("127.0.0.1:1", false), null, Runnable::run);
  private final Connection connection = new Connection(InetAddress.getLoopbackAddress());

  @Test
  public void reusesAConnectionAfterALongPoll() {
    connection.sentAt -= Request.POLL_MS;
    pool.put(connection);
    assertSame(connection, pool.take());
  }

  @Test
  public void dropsAConnectionThatHasBeenIdleForAMinute() {
    pool.put(connection);
    connection.idleSince -= 60_000;
    assertNull(pool.take());
  }

  @Test
  public void dropsAConnectionWhoseResponseWasReadAfterAFreeze() {
    connection.sentAt -= 60_000;
    pool.put(connection);
    assertNull(pool.take());
  }
}
