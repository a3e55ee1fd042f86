package com.example.holdfast;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Resolves one host name for each new connection, and remembers its addresses for a DNS outage. Thread-safe. */
final class Resolver {
  private static final long FALLBACK_AFTER_MS = 1_000;
  /** A little longer than the JVM caches an address by default. */
  private static final long CACHE_MS = 31_000;
  private static final long SPELLING_MIN_MS = 100;
  private static final int VARIED_LETTERS_MAX = 9;

  private final String host;
  private final Executor workers;
  /** Addresses whose last connection has not delivered a response, oldest first. */
  private final List<InetAddress> unproven = new ArrayList<>();
  /** Addresses that were silent or had no leader, oldest first. They go after the unproven ones. */
  private final List<InetAddress> demoted = new ArrayList<>();
  private volatile List<InetAddress> last = List.of();
  /** The system's resolver has accepted another spelling of the name. */
  private volatile boolean ignoresCase;
  /** Shared by concurrent connections, so that a hanging resolver blocks only one thread. */
  private FutureTask<List<InetAddress>> lookup;

  Resolver(String host, Executor workers) {
    this.host = host;
    this.workers = workers;
  }

  /** Returns the addresses in the order in which to try them. */
  List<InetAddress> resolve() throws IOException {
    if (Origin.isIpAddress(host)) {
      return List.of(InetAddress.getByName(host));
    }
    try {
      long limitMs = last.isEmpty() ? Transport.ATTEMPT_MS : FALLBACK_AFTER_MS;
      return sorted(startLookup().get(limitMs, TimeUnit.MILLISECONDS));
    } catch (ExecutionException | TimeoutException e) {
      if (last.isEmpty()) {
        throw (IOException) new UnknownHostException(host).initCause(e.getCause());
      }
      return sorted(last);
    } catch (InterruptedException e) {
      throw new InterruptedIOException();
    }
  }

  /** Moves the address behind the proven ones, until it responds. */
  synchronized void recordAttempt(InetAddress address) {
    unproven.remove(address);
    unproven.add(address);
  }

  /** Moves the address to the end of the order, until it responds on a new connection. */
  synchronized void demote(InetAddress address) {
    demoted.remove(address);
    demoted.add(address);
  }

  synchronized void recordResponse(InetAddress address) {
    unproven.remove(address);
    demoted.remove(address);
  }

  private synchronized List<InetAddress> sorted(List<InetAddress> addresses) {
    List<InetAddress> order = new ArrayList<>(addresses);
    for (List<InetAddress> worse : List.of(unproven, demoted)) {
      worse.retainAll(addresses);
      order.removeAll(worse);
      order.addAll(worse);
    }
    return order;
  }

  private synchronized FutureTask<List<InetAddress>> startLookup() {
    if (lookup == null || lookup.isDone()) {
      FutureTask<List<InetAddress>> next = new FutureTask<>(this::lookUp);
      workers.execute(() -> {
        try {
          next.run();
        } finally {
          next.cancel(false); // A full heap can keep the task from recording its failure.
        }
      });
      lookup = next;
    }
    return lookup;
  }

  private List<InetAddress> lookUp() throws IOException {
    String spelling = isInAlpineHostsFile() ? host : currentSpelling();
    try {
      last = List.of(InetAddress.getAllByName(spelling));
      ignoresCase |= !spelling.equals(host);
    } catch (UnknownHostException e) {
      if (ignoresCase || spelling.equals(host)) {
        throw e;
      }
      last = List.of(InetAddress.getAllByName(host));
    }
    return last;
  }

  /**
   * The JVM caches an address for longer than a lease, and only a global setting changes that. Its cache is keyed by
   * the exact spelling, while DNS ignores case. So this cycles through spellings, slowly enough that each has expired
   * before it is used again.
   */
  private String currentSpelling() {
    long letters = Math.min(host.chars().filter(Character::isLetter).count(), VARIED_LETTERS_MAX);
    long periodMs = Math.max(SPELLING_MIN_MS, CACHE_MS / Math.max(1, (1L << letters) - 1));
    long bits = Math.floorMod(Clock.now() / periodMs, 1L << letters);
    char[] spelling = host.toCharArray();
    for (int i = 0; i < spelling.length; i++) {
      if (Character.isLetter(spelling[i])) {
        spelling[i] = (bits & 1) == 0 ? spelling[i] : Character.toUpperCase(spelling[i]);
        bits >>= 1;
      }
    }
    return new String(spelling);
  }

  /** musl matches /etc/hosts case-sensitively, so another spelling would bypass the entry and query DNS. */
  private boolean isInAlpineHostsFile() {
    try {
      return Files.exists(Path.of("/etc/alpine-release")) && TextFile.read(Path.of("/etc/hosts")).contains(host);
    } catch (IOException e) {
      return false;
    }
  }
}
