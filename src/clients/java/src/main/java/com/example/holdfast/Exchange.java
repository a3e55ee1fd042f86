package com.example.holdfast;

import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.SocketException;
import java.util.List;

/** Sends requests to one origin on a worker thread, over a pooled or a new connection, until it is canceled. */
final class Exchange {
  /** How long to wait for one address before trying the next. It allows for one retransmitted SYN. */
  private static final int NEXT_ADDRESS_MS = 1_500;

  /** A request was sent twice, and the first may have taken effect. */
  boolean isResent;
  /** The time from which the timeout counts. */
  volatile long sentAt = Clock.now();

  private final ConnectionPool pool;
  private final Request request;
  private final boolean mayTakeKeepAlives;
  private Connection current;
  /** Null until the request has needed a TLS handshake. */
  private Handshakes.Turn turn;
  private boolean isCanceled;

  Exchange(ConnectionPool pool, Request request, boolean mayTakeKeepAlives) {
    this.pool = pool;
    this.request = request;
    this.mayTakeKeepAlives = mayTakeKeepAlives || request.isDiscovery;
  }

  HttpReader.Message send(byte[] bytes) throws IOException {
    sentAt = Clock.now();
    boolean isReusable = false;
    try {
      Connection connection = takeIdleOrAwaitTurn();
      while (connection != null && !trySend(connection, bytes)) {
        connection = takeIdleOrAwaitTurn();
      }
      if (connection == null) {
        connection = connect();
        endTurn();
        pool.handshakes.recordSuccess();
        connection.send(bytes);
        pool.resolver.recordResponse(connection.address);
      }
      connection.isForKeepAlives = request.isRenewal || request.isDiscovery && connection.isForKeepAlives;
      HttpReader.Message response = connection.reader.readResponse();
      isReusable = response.isReusable;
      return response;
    } finally {
      detach(isReusable);
      endTurn();
    }
  }

  /** Ends a {@link #send} in progress. Never blocks, and is safe on any thread. */
  synchronized void cancel() {
    isCanceled = true;
    detach(false);
    endTurn();
  }

  /** Returns null if the request may open a new connection. */
  private Connection takeIdleOrAwaitTurn() throws IOException {
    Connection idle = takeIdle();
    if (idle != null || !pool.origin.isTls || request.isRenewal) {
      return idle;
    }
    synchronized (this) {
      checkNotCanceled();
      turn = new Handshakes.Turn(request, () -> sentAt = Clock.now());
      pool.handshakes.add(turn);
    }
    return pool.handshakes.await(turn, this::takeIdle);
  }

  private Connection takeIdle() {
    Connection own = pool.take(each -> each.isForKeepAlives == request.isRenewal);
    return own == null && mayTakeKeepAlives ? pool.take(each -> true) : own;
  }

  /** Returns false if the node has closed the idle connection. Resending is safe: all requests are idempotent. */
  private boolean trySend(Connection idle, byte[] bytes) throws IOException {
    attach(idle);
    endTurn();
    try {
      idle.send(bytes);
      return true;
    } catch (IOException e) {
      checkNotCanceled();
      isResent = true;
      pool.closeIdle();
      return false;
    }
  }

  private Connection connect() throws IOException {
    List<InetAddress> addresses = pool.resolver.resolve();
    IOException failure = null;
    for (int i = 0; i < addresses.size(); i++) {
      Connection connection = new Connection(addresses.get(i));
      attach(connection);
      useInTurn(connection);
      pool.resolver.recordAttempt(connection.address);
      try {
        connection.open(pool.origin, pool.tls, i + 1 < addresses.size() ? NEXT_ADDRESS_MS : 0);
        return connection;
      } catch (IOException e) {
        // A refused connection is the least informative failure.
        failure = failure == null || failure instanceof ConnectException ? e : failure;
      } finally {
        useInTurn(null);
      }
    }
    throw failure;
  }

  private void useInTurn(Connection connection) throws SocketException {
    if (turn != null) {
      pool.handshakes.use(turn, connection);
    }
  }

  private synchronized void endTurn() {
    if (turn != null) {
      pool.handshakes.remove(turn);
    }
  }

  private synchronized void attach(Connection connection) throws SocketException {
    detach(false);
    current = connection;
    checkNotCanceled();
  }

  private synchronized void detach(boolean isReusable) {
    if (current != null && isReusable) {
      pool.put(current);
      pool.handshakes.offerIdle();
    } else if (current != null) {
      current.close();
    }
    current = null;
  }

  private synchronized void checkNotCanceled() throws SocketException {
    if (isCanceled) {
      throw new SocketException("The request was canceled.");
    }
  }
}
