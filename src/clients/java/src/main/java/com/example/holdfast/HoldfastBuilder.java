package com.example.holdfast;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import javax.net.ssl.SSLContext;

/** Configures a {@link Holdfast} client. All settings are optional. */
public final class HoldfastBuilder {
  private final Map<String, String> metadata = new HashMap<>();
  private String endpoints = environment("HOLDFAST_ENDPOINTS").orElse(String.join(",", Nodes.DEV_ENDPOINTS));
  private String token = environment("HOLDFAST_TOKEN").orElse(null);
  private Path tokenFile = environment("HOLDFAST_TOKEN_FILE").map(Path::of).orElse(null);
  private Supplier<String> tokenSupplier;
  private String caPem = environment("HOLDFAST_CA").filter(value -> value.contains("-----BEGIN ")).orElse(null);
  private Path ca = caPem != null ? null : environment("HOLDFAST_CA").map(Path::of).orElse(null);
  private SSLContext sslContext;
  private String label;
  private NamedHolder named;
  private long ttlMs;
  private long timeoutMs;
  private Supplier<Consumer<LockEvent>> listeners = () -> event -> {};
  private Consumer<FailedWait> waitFailedListener = wait -> {};
  private Consumer<CallEvent> callListener;
  private Consumer<SessionState> stateListener;

  HoldfastBuilder() {}

  /**
   * Sets the nodes' addresses. One is enough, because the client discovers the others. The default is
   * {@code HOLDFAST_ENDPOINTS}, or else local ports 7400 to 7402. With a token, a CA or an SSL context, an address
   * without a scheme means HTTPS.
   *
   * @param addresses addresses such as {@code https://10.0.3.7:7400}, or comma-separated lists of them
   * @return this builder
   */
  public HoldfastBuilder endpoints(String... addresses) {
    endpoints = String.join(",", addresses);
    return this;
  }

  /**
   * Sets the token for a secured cluster. The default is {@code HOLDFAST_TOKEN}, or else {@code HOLDFAST_TOKEN_FILE}.
   *
   * @param secret the token
   * @return this builder
   */
  public HoldfastBuilder token(String secret) {
    token = Objects.requireNonNull(secret);
    tokenSupplier = null;
    return this;
  }

  /**
   * Reads the token from a file, which can be rotated while the client runs.
   *
   * @param file the file
   * @return this builder
   */
  public HoldfastBuilder tokenFile(Path file) {
    tokenFile = Objects.requireNonNull(file);
    token = null;
    tokenSupplier = null;
    return this;
  }

  /**
   * Gets the token from a function, which is called for the first request, after a 401, and in the background after
   * two thirds of a JWT's lifetime. If it fails, the last token stays in use. If it stalls, it may be called again
   * concurrently, and is interrupted after ten seconds.
   *
   * @param supplier returns the current token; it runs on a thread of the client, and may block
   * @return this builder
   */
  public HoldfastBuilder tokenSupplier(Supplier<String> supplier) {
    tokenSupplier = Objects.requireNonNull(supplier);
    return this;
  }

  /**
   * Trusts the CAs in a PEM file, which can be rotated while the client runs. The default is {@code HOLDFAST_CA}, or
   * else the JVM's trust store.
   *
   * @param file the cluster's {@code ca.crt}
   * @return this builder
   */
  public HoldfastBuilder ca(Path file) {
    ca = Objects.requireNonNull(file);
    caPem = null;
    return this;
  }

  /**
   * Configures TLS in full. This takes precedence over {@link #ca}.
   *
   * @param context the context for {@code https} endpoints
   * @return this builder
   */
  public HoldfastBuilder sslContext(SSLContext context) {
    sslContext = Objects.requireNonNull(context);
    return this;
  }

  /**
   * Identifies the client to waiters and operators. The default is the holder's name, or else the process ID and host.
   *
   * @param text the label
   * @return this builder
   */
  public HoldfastBuilder label(String text) {
    label = Names.checkUnicode("label", text);
    return this;
  }

  /**
   * Adds an entry that is shown to the clients that this one blocks.
   *
   * @param key the entry's key
   * @param value the entry's value
   * @return this builder
   */
  public HoldfastBuilder metadata(String key, String value) {
    metadata.put(Names.checkUnicode("metadata key", key), Names.checkUnicode("metadata value", value));
    return this;
  }

  /**
   * Sets how long the session survives without a renewal.
   *
   * @param ttl the TTL; the default is a cluster setting, 15 s
   * @return this builder
   */
  public HoldfastBuilder ttl(Duration ttl) {
    ttlMs = positiveMillis("TTL", ttl);
    return this;
  }

  /**
   * Sets how long a call retries while no node responds. It does not limit the wait for a lock.
   *
   * @param timeout the timeout; the default is 10 s
   * @return this builder
   */
  public HoldfastBuilder timeout(Duration timeout) {
    timeoutMs = positiveMillis("timeout", timeout);
    return this;
  }

  /**
   * Makes the client a named holder. All clients with the same name share their holds, which last until
   * {@link Holdfast#releaseAll} or until the TTL passes without a running client. Closing a hold or the client releases
   * nothing.
   *
   * @param name the holder's name
   * @return this builder
   */
  public HoldfastBuilder as(String name) {
    if (Names.checkUnicode("holder name", name).isEmpty()) {
      throw new IllegalArgumentException("The holder name must not be empty.");
    }
    named = new NamedHolder(name);
    return this;
  }

  /**
   * Sets the listener for waits, grants, releases and losses. It runs on the thread that acquires or closes, so it sees
   * that thread's context. Only losses and the events of {@link Holdfast#acquireAsync} may arrive on other threads.
   *
   * @param listener the listener, which must be thread-safe
   * @return this builder
   */
  public HoldfastBuilder listener(Consumer<LockEvent> listener) {
    Objects.requireNonNull(listener);
    return listenerPerCall(() -> listener);
  }

  /**
   * Like {@link #listener}, but creates a listener for each acquiring call. The factory runs on the calling thread, so
   * it can capture a trace context or an MDC for all of that call's events.
   *
   * @param factory creates the listeners
   * @return this builder
   */
  public HoldfastBuilder listenerPerCall(Supplier<Consumer<LockEvent>> factory) {
    listeners = Objects.requireNonNull(factory);
    return this;
  }

  /**
   * Sets the listener for calls that reported {@link LockEvent.Kind#WAITING} and then end without a grant. It runs on
   * the thread that acquires, or on any for an asynchronous call.
   *
   * @param listener the listener, which must be thread-safe
   * @return this builder
   */
  public HoldfastBuilder waitFailedListener(Consumer<FailedWait> listener) {
    waitFailedListener = Objects.requireNonNull(listener);
    return this;
  }

  /**
   * Sets the listener for the outcome of each acquiring call, even if it never reached the cluster. Elections and
   * reentrant locking are not reported. It runs on the calling thread, or on any for an asynchronous call.
   *
   * @param listener the listener, which must be thread-safe
   * @return this builder
   */
  public HoldfastBuilder callListener(Consumer<CallEvent> listener) {
    callListener = Objects.requireNonNull(listener);
    return this;
  }

  /**
   * Sets the listener for when the session enters jeopardy, recovers or is lost.
   *
   * @param listener receives the changes in order, on threads of the client
   * @return this builder
   */
  public HoldfastBuilder stateListener(Consumer<SessionState> listener) {
    stateListener = Objects.requireNonNull(listener);
    return this;
  }

  /**
   * Creates the client.
   *
   * @return the client, which has not yet contacted the cluster
   * @throws IllegalArgumentException if an endpoint, the token or the CA file is invalid
   */
  public Holdfast build() {
    boolean hasToken = token != null || tokenFile != null || tokenSupplier != null;
    Nodes nodes = new Nodes(endpoints, hasToken || ca != null || caPem != null || sslContext != null);
    Threads threads = new Threads();
    SSLContext tls = sslContext != null ? sslContext : TrustedCa.createContext(ca, caPem, threads);
    Token secret = tokenSupplier == null
        ? new Token(token, tokenFile, threads)
        : new Token(new TokenSupplier(tokenSupplier, threads, timeoutMs > 0 ? timeoutMs : Cluster.DEFAULT_TIMEOUT_MS));
    Cluster cluster = new Cluster(threads, nodes, new Transport(threads, secret, tls), timeoutMs);
    return new Holdfast(createAcquirer(cluster, named, ttlMs), named == null ? null : createAcquirer(cluster, null, 0));
  }

  private Acquirer createAcquirer(Cluster cluster, NamedHolder holder, long sessionTtlMs) {
    Map<String, Object> fields = new HashMap<>();
    fields.put("label", label != null ? label : named != null ? named.label() : defaultLabel());
    if (sessionTtlMs > 0) {
      fields.put("ttlMs", sessionTtlMs);
    }
    if (!metadata.isEmpty()) {
      fields.put("metadata", Map.copyOf(metadata));
    }
    boolean isForGuards = holder != named;
    Sessions sessions = new Sessions(cluster, fields, holder, isForGuards ? null : stateListener);
    return new Acquirer(sessions, listeners, waitFailedListener, isForGuards ? null : callListener);
  }

  /** Avoids InetAddress.getLocalHost(), which can block on a name lookup for seconds. */
  static String defaultLabel() {
    String host;
    try {
      host = Files.readString(Path.of("/proc/sys/kernel/hostname")).strip();
    } catch (IOException e) {
      host = environment("HOSTNAME").or(() -> environment("COMPUTERNAME")).orElse("localhost");
    }
    return "java-" + ProcessHandle.current().pid() + "@" + host;
  }

  private static long positiveMillis(String what, Duration duration) {
    if (duration.isZero()) {
      throw new IllegalArgumentException("The " + what + " must be positive.");
    }
    return Clock.toMillis(duration);
  }

  private static Optional<String> environment(String name) {
    return Optional.ofNullable(System.getenv(name)).filter(value -> !value.isBlank());
  }
}
