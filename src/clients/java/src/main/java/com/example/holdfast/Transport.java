package com.example.holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.EOFException;
import java.net.ConnectException;
import java.net.NoRouteToHostException;
import java.net.ProtocolException;
import java.net.UnknownHostException;
import java.security.cert.CertificateException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import javax.net.ssl.SSLContext;

/**
 * Sends one request to one node, and follows no redirects. It does not use java.net.http, which cannot be closed before
 * Java 21, resolves the host name even for an open connection, and dies with its selector thread. Confined to the loop.
 */
final class Transport {
  /** Allows for a name lookup, which takes 5 s if a DNS server is down. */
  static final long ATTEMPT_MS = 6_000;

  private final Threads threads;
  private final Token token;
  private final SSLContext tls;
  private final Map<String, ConnectionPool> pools = new HashMap<>();
  private final Set<Exchange> inFlight = new HashSet<>();
  private boolean isClosed;

  Transport(Threads threads, Token token, SSLContext tls) {
    this.threads = threads;
    this.token = token;
    this.tls = tls;
  }

  /** Calls back on the loop; a worker blocks. The cluster ID may be empty. Returns null if the scope is closed. */
  Exchange send(String address, Request request, String clusterId, Scope scope, Consumer<Response> then) {
    if (!scope.isOpen()) {
      return null;
    }
    String origin = Nodes.withoutPrefix(address);
    ConnectionPool pool = pools.computeIfAbsent(origin, this::createPool);
    Exchange exchange = new Exchange(pool, request);
    inFlight.add(exchange);
    Scope attempt = scope.child(() -> {
      inFlight.remove(exchange);
      exchange.cancel();
    });
    String prefix = address.substring(origin.length());
    Token.Sender sender =
        secret -> decode(exchange.send(encode(pool.origin, prefix, request, clusterId, secret)));
    threads.workers.execute(() -> {
      Response response = exchange(exchange, pool.origin, () -> token.send(request, sender));
      threads.execute(() -> attempt.finish(() -> then.accept(response)));
    });
    if (!request.isRenewal) { // However slow, a keepalive is useful until the lease ends.
      long moreMs = Math.max(request.heldMs, request.isDiscovery ? ATTEMPT_MS : 0); // A query races the others.
      limit(attempt, exchange, ATTEMPT_MS + moreMs, () -> then.accept(Response.silent(address)));
    }
    return exchange;
  }

  /** The limit counts from the last send, because a long poll starts again with a new token. */
  private static void limit(Scope attempt, Exchange exchange, long limitMs, Runnable fail) {
    long before = exchange.sentAt;
    attempt.after(before + limitMs - Clock.now(), () -> {
      if (exchange.sentAt == before) {
        attempt.finish(fail);
      } else {
        limit(attempt, exchange, limitMs, fail);
      }
    });
  }

  /** Closes the idle connections that have not been used since that time. */
  void closeIdle(String address, long since) {
    ConnectionPool pool = pools.get(Nodes.withoutPrefix(address));
    if (pool != null) {
      pool.closeIdle(since);
    }
  }

  /** Closes all connections. */
  void reset() {
    inFlight.forEach(Exchange::cancel);
    inFlight.clear();
    pools.values().forEach(ConnectionPool::closeIdle);
  }

  /** Closes the idle connections, and keeps no more. Requests can still be sent. */
  void close() {
    isClosed = true;
    pools.values().forEach(ConnectionPool::close);
  }

  private ConnectionPool createPool(String origin) {
    ConnectionPool pool = new ConnectionPool(Origin.parse(origin, false), tls, threads.workers);
    if (isClosed) {
      pool.close();
    }
    return pool;
  }

  /** Runs on a worker. If even reporting a failure fails, a timer on the loop ends the attempt. */
  private static Response exchange(Exchange exchange, Origin origin, Callable<Response> send) {
    try {
      Response response = send.call();
      response.isRetried = exchange.isResent;
      return response;
    } catch (Exception | Error e) {
      return Response.unavailable(explain(origin, e), e);
    }
  }

  private static byte[] encode(Origin origin, String prefix, Request request, String clusterId, String secret) {
    StringBuilder text = new StringBuilder(512).append(request.method).append(' ').append(prefix);
    text.append(checkWord(request.path)).append(" HTTP/1.1\r\nHost: ").append(origin.authority);
    if (secret != null) {
      text.append("\r\nHoldfast-Token: ").append(secret);
    }
    if (request.sessionId != null) {
      text.append("\r\nHoldfast-Session: ").append(checkWord(request.sessionId));
    }
    if (!clusterId.isEmpty()) {
      text.append("\r\nHoldfast-Cluster: ").append(checkWord(clusterId));
    }
    text.append("\r\nHoldfast-Pass-On: yes");
    String body = request.body == null ? "" : Json.stringify(request.body);
    if (request.body != null) {
      text.append("\r\nContent-Type: application/json\r\nContent-Length: ").append(body.getBytes(UTF_8).length);
    }
    return text.append("\r\n\r\n").append(body).toString().getBytes(UTF_8);
  }

  /** Paths contain IDs from responses, which must not be able to add a header or a request. */
  private static String checkWord(String text) {
    for (int i = 0; i < text.length(); i++) {
      if (text.charAt(i) <= ' ' || text.charAt(i) > '~') {
        throw new IllegalArgumentException("The request contains an invalid character.");
      }
    }
    return text;
  }

  static Response decode(HttpReader.Message received) throws ProtocolException {
    String node = received.headers.getOrDefault("holdfast-node", "");
    if (node.isEmpty()) {
      Response foreign = new Response(received.status, Json.EMPTY);
      foreign.location = received.headers.getOrDefault("location", "");
      return foreign;
    }
    Json body;
    try {
      body = Json.parse(new String(received.body, UTF_8));
    } catch (IllegalArgumentException e) {
      if (received.status < 300) {
        throw new ProtocolException("its response is not JSON");
      }
      body = Json.EMPTY; // A proxy has replaced the body with its error page.
    }
    Response response = new Response(received.status, body);
    response.location = received.headers.getOrDefault("location", "");
    response.node = node;
    response.cluster = received.headers.getOrDefault("holdfast-cluster", "");
    response.isProxied = !received.headers.containsKey("holdfast-revision");
    response.term = Long.parseLong(received.headers.getOrDefault("holdfast-term", "0"));
    return response;
  }

  private static String explain(Origin origin, Throwable e) {
    if (hasCause(e, CertificateExpiredException.class)) {
      return "the certificate of " + origin + " has expired; renew it on that node";
    } else if (hasCause(e, CertificateNotYetValidException.class)) {
      return "the certificate of " + origin + " is not valid yet; check this machine's clock";
    } else if (hasCause(e, CertificateException.class)) {
      return "the certificate of " + origin + " is not trusted (" + e.getMessage()
          + "); set HOLDFAST_CA to the cluster's ca.crt, and use the node's address from the cluster file"
          + ", or write http:// if the cluster allows plain connections";
    } else if (e instanceof TimeoutException) {
      return e.getMessage();
    } else if (e instanceof ProtocolException) {
      return origin + " is not a Holdfast node: " + e.getMessage();
    } else if (isPlaintext(e)) {
      return origin + " does not use TLS; use the endpoint http://" + origin.authority
          + ", or unset the access token and CA, which imply https://";
    } else if (e instanceof UnknownHostException) {
      return "cannot resolve " + origin.host + "; check the name and DNS";
    } else if (isRefused(e)) {
      return "cannot connect to " + origin;
    }
    return origin + ": " + (e instanceof EOFException ? e.getMessage() : e);
  }

  /** Returns true if a retry would fail in the same way. */
  static boolean isPermanent(Throwable e) {
    return hasCause(e, CertificateException.class) || hasCause(e, ProtocolException.class) || isPlaintext(e);
  }

  /** Returns true if nothing listens at the address, or if there is no address. */
  static boolean isRefused(Throwable e) {
    return hasCause(e, ConnectException.class) || hasCause(e, NoRouteToHostException.class)
        || hasCause(e, UnknownHostException.class);
  }

  static boolean isPlaintext(Throwable e) {
    return hasCause(e, Connection.NotTlsException.class);
  }

  private static boolean hasCause(Throwable e, Class<?> type) {
    return e != null && (type.isInstance(e) || hasCause(e.getCause(), type));
  }
}
