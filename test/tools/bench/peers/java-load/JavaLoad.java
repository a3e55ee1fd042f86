import com.example.holdfast.Holdfast;
import com.example.holdfast.JsonLines;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.locks.Lock;

/**
 * The load process for the Java client: one thread per client, all sharing one {@link Holdfast}. Reads one spec per
 * line from stdin and prints events as JSON lines, as defined in ../../spec.ts.
 */
final class JavaLoad {
  private final Map<?, ?> spec;
  private final Queue<Double> acquireMs = new LinkedBlockingQueue<>();
  private final Queue<Double> pairMs = new LinkedBlockingQueue<>();
  private volatile boolean isMeasuring;
  private volatile boolean isOver;

  private JavaLoad(Map<?, ?> spec) {
    this.spec = spec;
  }

  /** Runs all specs in one JVM, so that only the first window pays for JIT compilation. */
  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      JsonLines.write(Map.of("kind", "failed", "text", error.toString()));
      Runtime.getRuntime().halt(1);
    });
    for (Map<?, ?> spec = JsonLines.read(); spec != null; spec = JsonLines.read()) {
      String[] endpoints = ((List<?>) spec.get("endpoints")).toArray(new String[0]);
      Duration ttl = Duration.ofMillis((Long) spec.get("ttlMs"));
      try (Holdfast client = Holdfast.builder().endpoints(endpoints).ttl(ttl).build()) {
        new JavaLoad(spec).run(client);
      }
      JsonLines.write(Map.of("kind", "done"));
    }
  }

  /** Runs W1a or W2, and reports the cycles that complete within the window. */
  private void run(Holdfast client) throws InterruptedException {
    boolean isContended = Boolean.TRUE.equals(spec.get("isContended"));
    List<Thread> threads = new ArrayList<>();
    for (int i = 0; i < (Long) spec.get("clients"); i++) {
      Lock lock = client.getLock(spec.get("prefix") + (isContended ? "" : "/" + i));
      threads.add(new Thread(() -> cycle(lock)));
    }
    threads.forEach(Thread::start);
    Thread.sleep((Long) spec.get("warmupMs"));
    long opened = System.nanoTime();
    isMeasuring = true;
    JsonLines.write(Map.of("kind", "start"));
    Thread.sleep((Long) spec.get("windowMs"));
    isMeasuring = false;
    double elapsedMs = msSince(opened);
    isOver = true;
    JsonLines.write(Map.of("kind", "end"));
    for (Thread thread : threads) {
      thread.join();
    }
    JsonLines.write(Map.of("kind", "samples", "elapsedMs", elapsedMs, "acquireMs", acquireMs, "pairMs", pairMs));
  }

  private void cycle(Lock lock) {
    while (!isOver) {
      long begun = System.nanoTime();
      lock.lock();
      double acquired = msSince(begun);
      lock.unlock();
      if (isMeasuring) {
        acquireMs.add(acquired);
        pairMs.add(msSince(begun));
      }
    }
  }

  private static double msSince(long begunNanos) {
    return (System.nanoTime() - begunNanos) / 1e6;
  }
}
