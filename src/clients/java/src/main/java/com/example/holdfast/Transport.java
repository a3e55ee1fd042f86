package com.example.holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.ConnectException;
import java.net.ProtocolException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpTimeoutException;
import java.security.cert.CertificateException;
import java.time.Duration;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;

/** Sends one request to one node. It neither retries nor follows redirects. */
final class Transport {
  /** Allows for a name lookup, which takes 5 s if a DNS server is down. */
  static final long ATTEMPT_MS = 6_000;

  /** Before Java 16, only a request's own timeout closes its connection. */
  private static final boolean CAN_CANCEL = Runtime.version().feature() >= 16;

  private final Threads threads;
  private final Token token;
  private final HttpClient http;

  Transport(Threads threads, Token token, SSLContext tls) {
    this.threads = threads;
    this.token = token;
    http = HttpClient.newBuilder()
        .version(HttpClient.Version.HTTP_1_1)
        .proxy(HttpClient.Builder.NO_PROXY) // Redirects name the nodes themselves.
        .connectTimeout(Duration.ofMillis(ATTEMPT_MS))
        .sslContext(tls)
        .executor(threads.workers)
        .build();
  }

  /**
   * Calls back on the loop. A worker blocks for the response, because {@code sendAsync} completes on the common pool,
   * which the application can saturate, and which starts a thread per task on a machine with two cores.
   */
  void send(String origin, Request request, boolean passOn, Scope scope, Consumer<Response> then) {
    if (!scope.isOpen()) {
      return;
    }
    long timeoutMs = ATTEMPT_MS + request.heldMs;
    Scope attempt = scope.child();
    Future<?> worker = threads.workers.submit(() -> {
      Response response = exchange(origin, request, passOn, timeoutMs);
      threads.execute(() -> attempt.finish(() -> then.accept(response)));
    });
    attempt.child(() -> worker.cancel(true));
    attempt.after(timeoutMs, () -> attempt.finish(() -> then.accept(Response.unavailable(silent(origin), null))));
  }

  static String silent(String origin) {
    return origin + " did not respond in time";
  }

  private Response exchange(String origin, Request request, boolean passOn, long timeoutMs) {
    try {
      HttpResponse<byte[]> received =
          http.send(encode(origin, request, passOn, timeoutMs), HttpResponse.BodyHandlers.ofByteArray());
      Response response = decode(received.statusCode(), new String(received.body(), UTF_8));
      response.location = received.headers().firstValue("Location").orElse("");
      response.term = received.headers().firstValueAsLong("Holdfast-Term").orElse(0);
      return response;
    } catch (IOException | InterruptedException | RuntimeException e) {
      return Response.unavailable(explain(origin, e), e);
    }
  }

  private HttpRequest encode(String origin, Request request, boolean passOn, long timeoutMs) {
    HttpRequest.Builder builder = HttpRequest.newBuilder(URI.create(origin + request.path));
    if (request.body == null) {
      builder.method(request.method, HttpRequest.BodyPublishers.noBody());
    } else {
      builder.method(request.method, HttpRequest.BodyPublishers.ofString(Json.stringify(request.body)));
      builder.header("Content-Type", "application/json");
    }
    String secret = token.get();
    if (secret != null) {
      builder.header("Holdfast-Token", secret);
    }
    if (request.sessionId != null) {
      builder.header("Holdfast-Session", request.sessionId);
    }
    if (passOn) {
      builder.header("Holdfast-Pass-On", "yes");
    }
    if (!CAN_CANCEL) {
      builder.timeout(Duration.ofMillis(timeoutMs));
    }
    return builder.build();
  }

  private static Response decode(int status, String text) throws ProtocolException {
    try {
      return new Response(status, Json.parse(text));
    } catch (IllegalArgumentException e) {
      if (status < 300) {
        throw new ProtocolException("its response is not JSON");
      }
      return new Response(status, Json.EMPTY); // A proxy's error page.
    }
  }

  private static String explain(String origin, Exception e) {
    if (hasCause(e, CertificateException.class)) {
      return "the certificate of " + origin + " is not trusted (" + e.getMessage()
          + "); set HOLDFAST_CA to the cluster's ca.crt, and use the node's address from the cluster file";
    } else if (hasCause(e, ProtocolException.class)) {
      return origin + " is not a Holdfast node: " + e.getMessage();
    } else if (isPlaintext(e)) {
      return origin + " does not use TLS; use http:// instead of https://";
    } else if (isRefused(e)) {
      return "cannot connect to " + origin;
    }
    return origin + ": " + e;
  }

  /** Returns true if a retry would fail in the same way. */
  static boolean isPermanent(Throwable e) {
    return hasCause(e, CertificateException.class) || hasCause(e, ProtocolException.class) || isPlaintext(e);
  }

  static boolean isRefused(Throwable e) {
    return hasCause(e, ConnectException.class) && !hasCause(e, HttpTimeoutException.class);
  }

  private static boolean isPlaintext(Throwable e) {
    return e instanceof SSLException && String.valueOf(e.getMessage()).contains("plaintext")
        || e != null && isPlaintext(e.getCause());
  }

  private static boolean hasCause(Throwable e, Class<?> type) {
    return e != null && (type.isInstance(e) || hasCause(e.getCause(), type));
  }
}
