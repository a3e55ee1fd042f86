package com.example.holdfast;

import java.util.Iterator;
import java.util.LinkedList;
import java.util.concurrent.Executor;
import java.util.function.Predicate;
import javax.net.ssl.SSLContext;

/** The idle connections to one origin, and what is needed to open more. Thread-safe. */
final class ConnectionPool {
  /** Enough for the requests that the {@link CallQueue} allows in flight. */
  private static final int IDLE_MAX = 24;
  /** Shorter than the idle limits of common load balancers, which drop connections silently. */
  private static final long IDLE_MS = 50_000;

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

  /** Returns null if there is no matching idle connection. */
  synchronized Connection take(Predicate<Connection> matches) {
    while (!idle.isEmpty() && Clock.now() - idle.getLast().idleSince > IDLE_MS) {
      idle.removeLast().close();
    }
    for (Iterator<Connection> all = idle.iterator(); all.hasNext();) {
      Connection connection = all.next();
      if (matches.test(connection)) {
        all.remove();
        return connection;
      }
    }
    return null;
  }

  synchronized void put(Connection connection) {
    if (isClosed || idle.size() >= IDLE_MAX && !connection.isForKeepAlives) {
      connection.close();
    } else {
      connection.idleSince = Clock.now();
      idle.addFirst(connection);
    }
  }

  synchronized void closeIdle() {
    while (!idle.isEmpty()) {
      idle.removeFirst().close();
    }
  }

  synchronized void closeIdle(Predicate<Connection> matches) {
    for (Connection each = take(matches); each != null; each = take(matches)) {
      each.close();
    }
  }

  /** From now on, a connection is closed after its response. */
  synchronized void close() {
    isClosed = true;
    closeIdle();
  }
}
