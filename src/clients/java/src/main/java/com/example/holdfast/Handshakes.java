package com.example.holdfast;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.SocketException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.Supplier;

/**
 * Allows one TLS handshake at a time with a node, because a slow node only gets slower from more of them. Long polls go
 * last, and a waiting request replaces a stalled handshake. Keepalives bypass the limit: one address can be a load
 * balancer with a dead backend. Thread-safe.
 */
final class Handshakes {
  private final List<Turn> waiting = new ArrayList<>();
  private Turn current;
  private long since;
  private long replacements;

  /** One request's need for a handshake. */
  static final class Turn {
    private final Request request;
    private final Runnable restartTimeout;
    /** Closed if the handshake is replaced. */
    private Connection connection;

    Turn(Request request, Runnable restartTimeout) {
      this.request = request;
      this.restartTimeout = restartTimeout;
    }
  }

  /** Returns the age at which a waiting request replaces a handshake. See test/conformance/rules/keepalives.json. */
  static long stalledMs(long replacements) {
    return 3_000L << Math.min(replacements, 4);
  }

  /** The turn must be removed once its handshake has completed, failed or been abandoned. */
  synchronized void add(Turn turn) {
    waiting.add(turn);
    waiting.sort(Comparator.comparing(each -> each.request.heldMs > 0));
  }

  /** Returns null when the handshake may start, or a connection that has become idle before that. */
  synchronized Connection await(Turn turn, Supplier<Connection> takeIdle) throws IOException {
    while (waiting.contains(turn)) {
      Connection idle = takeIdle.get();
      if (idle != null) {
        return idle;
      }
      boolean isNext = waiting.get(0) == turn;
      long leftMs = current == null ? 0 : since + stalledMs(replacements) - Clock.now();
      if (isNext && leftMs <= 0) {
        startNext();
        return null;
      }
      try {
        wait(isNext ? leftMs : 0);
      } catch (InterruptedException e) {
        throw new InterruptedIOException();
      }
    }
    throw new SocketException("The request was canceled.");
  }

  /** Sets the connection that a replacement closes, or null for none. Throws if the turn is over already. */
  synchronized void use(Turn turn, Connection connection) throws SocketException {
    if (current != turn) {
      throw new SocketException("The TLS handshake stalled.");
    }
    turn.connection = connection;
  }

  /** Each long poll needs its own connection, so a burst of them takes long even at a healthy node. */
  synchronized void recordSuccess() {
    waiting.stream().filter(each -> each.request.heldMs > 0).forEach(each -> each.restartTimeout.run());
  }

  /** Idempotent. */
  synchronized void remove(Turn turn) {
    waiting.remove(turn);
    if (current == turn) {
      current = null;
    }
    notifyAll();
  }

  synchronized void offerIdle() {
    notifyAll();
  }

  private void startNext() {
    replacements = current == null ? 0 : replacements + 1;
    if (current != null && current.connection != null) {
      current.connection.close();
    }
    current = waiting.remove(0);
    since = Clock.now();
    notifyAll();
  }
}
