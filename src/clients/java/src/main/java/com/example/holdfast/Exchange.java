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

  private final ConnectionPool pool;
  private Connection current;
  private boolean isCanceled;

  Exchange(ConnectionPool pool) {
    this.pool = pool;
  }

  HttpReader.Message send(byte[] request) throws IOException {
    boolean isReusable = false;
    try {
      Connection connection = pool.take();
      if (connection == null || !trySend(connection, request)) {
        connection = connect();
        connection.send(request);
        pool.resolver.recordResponse(connection.address);
      }
      HttpReader.Message response = connection.reader.readResponse();
      isReusable = response.isReusable;
      return response;
    } finally {
      detach(isReusable);
    }
  }

  /** Ends a {@link #send} in progress. Never blocks, and is safe on any thread. */
  synchronized void cancel() {
    isCanceled = true;
    detach(false);
  }

  /** Returns false if the node has closed the idle connection. Resending is safe: all requests are idempotent. */
  private boolean trySend(Connection idle, byte[] request) throws IOException {
    attach(idle);
    try {
      idle.send(request);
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
      pool.resolver.recordAttempt(connection.address);
      try {
        connection.open(pool.origin, pool.tls, i + 1 < addresses.size() ? NEXT_ADDRESS_MS : 0);
        return connection;
      } catch (IOException e) {
        // A refused connection is the least informative failure.
        failure = failure == null || failure instanceof ConnectException ? e : failure;
      }
    }
    throw failure;
  }

  private synchronized void attach(Connection connection) throws SocketException {
    detach(false);
    current = connection;
    checkNotCanceled();
  }

  private synchronized void detach(boolean isReusable) {
    if (current != null && isReusable) {
      pool.put(current);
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
