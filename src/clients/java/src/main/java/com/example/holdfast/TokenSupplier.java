package com.example.holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.lang.System.Logger.Level;
import java.util.Base64;
import java.util.Objects;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/**
 * Calls the application's token supplier, on a worker of its own and with a deadline. Requests trigger the refresh of a
 * JWT, so an idle client needs no timer. Thread-safe.
 */
final class TokenSupplier {
  private static final long CALL_MS = 10_000;
  /** A rejected renewal must not wait long behind a background refresh that has stalled. */
  private static final long BACKGROUND_STALL_MS = 1_000;
  private static final long NEVER = Long.MAX_VALUE;

  private final Supplier<String> supplier;
  private final Threads threads;
  private final long waitMs;
  private String token;
  private long refreshAt = NEVER;
  /** Counts down when the latest call has returned. */
  private CountDownLatch call = new CountDownLatch(0);
  /** From then on, a request that needs a token starts another call. */
  private long stalledAt;

  /** The timeout is that of the client's requests. */
  TokenSupplier(Supplier<String> supplier, Threads threads, long timeoutMs) {
    this.supplier = supplier;
    this.threads = threads;
    waitMs = Math.min(timeoutMs, CALL_MS);
  }

  /** Returns the current token, which may be null. If that is the stale one, it first waits for the supplier. */
  String replace(String stale) throws TimeoutException {
    CountDownLatch awaited;
    synchronized (this) {
      if (!Objects.equals(token, stale)) {
        if (Clock.now() >= refreshAt) {
          start(BACKGROUND_STALL_MS);
        }
        return token;
      } else if (call.getCount() == 0 || Clock.now() >= stalledAt) {
        start(waitMs);
      }
      awaited = call;
    }
    long deadlineNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(waitMs);
    Threads.waitUninterruptibly(deadlineNanos, nanos -> awaited.await(nanos, TimeUnit.NANOSECONDS));
    synchronized (this) {
      if (awaited.getCount() > 0 && Objects.equals(token, stale)) {
        throw new TimeoutException("the token supplier did not return within " + waitMs + " ms");
      }
      return token;
    }
  }

  private void start(long stallMs) {
    CountDownLatch done = new CountDownLatch(1);
    String before = token;
    Future<?> task = threads.workers.submit(() -> run(before, done));
    threads.workers.execute(() -> {
      long deadlineNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(CALL_MS);
      Threads.waitUninterruptibly(deadlineNanos, nanos -> done.await(nanos, TimeUnit.NANOSECONDS));
      if (done.getCount() > 0) {
        task.cancel(true);
        Threads.log(Level.WARNING, "The token supplier did not return in time, and was interrupted", null);
      }
    });
    call = done;
    stalledAt = Clock.now() + stallMs;
    refreshAt = refreshAt == NEVER ? NEVER : Clock.now() + CALL_MS;
  }

  /** A late result still counts, unless another call has replaced the token. */
  private void run(String before, CountDownLatch done) {
    String supplied = before;
    try {
      supplied = Token.check(supplier.get(), "The supplied token");
    } catch (Throwable e) {
      threads.callBack(() -> Threads.log(Level.WARNING, "The token supplier failed, so the last token stays in use", e));
    }
    synchronized (this) {
      if (Objects.equals(token, before)) {
        token = supplied;
      }
      done.countDown();
      refreshAt = refreshTimeOf(token);
    }
  }

  /** Returns the time after two thirds of a JWT's remaining life. */
  private static long refreshTimeOf(String token) {
    String[] parts = token == null ? new String[0] : token.split("\\.");
    long expiry;
    try {
      String claims = parts.length == 3 ? new String(Base64.getUrlDecoder().decode(parts[1]), UTF_8) : "{}";
      expiry = Json.parse(claims).number("exp");
    } catch (IllegalArgumentException e) {
      return NEVER;
    }
    long leftMs = TimeUnit.SECONDS.toMillis(expiry) - System.currentTimeMillis();
    // A JWT has expired if its issuer is down, or this machine's clock is ahead.
    return expiry <= 0 ? NEVER : Clock.now() + (leftMs <= 0 ? CALL_MS : Math.max(leftMs / 3 * 2, 1_000));
  }
}
