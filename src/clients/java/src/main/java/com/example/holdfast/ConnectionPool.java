package com.example.holdfast;

import java.util.LinkedList;
import java.util.concurrent.Executor;
import javax.net.ssl.SSLContext;

/** The idle connections to one origin, and what is needed to open more. Thread-safe. */
final class ConnectionPool {
  /** Enough for the requests that the {@link Dispatcher} allows in flight. */
  private static final int IDLE_MAX = 24;
  /** Shorter than the idle limits of common load balancers, which drop connections silently. */
  private static final long IDLE_MS = 50_000;
  /** The same for the time since a request, which includes a long poll. */
  private static final long SILENT_MS = IDLE_MS + Request.POLL_MS;

  final Origin origin;
  final Resolver resolver;
  final SSLContext tls;
  final Handshakes handshakes = new Handshakes();

  /** The most recently used comes first. */
  private final LinkedList<Connection> idle = new LinkedList<>();
  private boolean isClosed;

  ConnectionPool(Origin origin, SSLContext tls, Executor workers) {
    this.origin = origin;
    this.tls = tls;
    resolver = new Resolver(origin.host, workers);
  }

  /** Returns null if there is no idle connection. Checks ages here, because no timer runs during a suspend. */
  synchronized Connection take() {
    long now = Clock.now();
    closeIdle(now - IDLE_MS);
    while (!idle.isEmpty() && now - idle.getFirst().sentAt >= SILENT_MS) {
      idle.removeFirst().close();
    }
    return idle.pollFirst();
  }

  synchronized void put(Connection connection) {
    if (isClosed || idle.size() >= IDLE_MAX) {
      connection.close();
    } else {
      connection.idleSince = Clock.now();
      idle.addFirst(connection);
    }
  }

  synchronized void closeIdle() {
    closeIdle(Long.MAX_VALUE);
  }

  synchronized void closeIdle(long unusedSince) {
    while (!idle.isEmpty() && idle.getLast().idleSince <= unusedSince) {
      idle.removeLast().close();
    }
  }

  /** From now on, a connection is closed after its response. */
  synchronized void close() {
    isClosed = true;
    closeIdle();
  }
}
