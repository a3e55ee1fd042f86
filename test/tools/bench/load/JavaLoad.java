import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.HoldfastException;
import com.example.holdfast.JsonLines;
import com.example.holdfast.LockRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.LockSupport;

/** The load process for the Java client, with one thread per client. See spec.ts for the protocol. */
final class JavaLoad {
  private static final List<Holdfast> CLIENTS = new ArrayList<>();

  private final Map<?, ?> spec;
  private final Queue<Double> acquireMs = new LinkedBlockingQueue<>();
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
      if (spec.get("work").equals("failover")) {
        new JavaLoad(spec).runFailover();
      } else {
        new JavaLoad(spec).run();
      }
    }
  }

  private void run() throws InterruptedException {
    String scheme = (Boolean) spec.get("tls") ? "https://" : "http://";
    String[] endpoints = ((List<?>) spec.get("endpoints")).stream().map(each -> scheme + each).toArray(String[]::new);
    List<Thread> threads = new ArrayList<>();
    CountDownLatch ready = new CountDownLatch(((Long) spec.get("clients")).intValue());
    for (int i = 0; i < (Long) spec.get("clients"); i++) {
      int index = (Boolean) spec.get("shared") ? 0 : i;
      if (index == CLIENTS.size()) {
        CLIENTS.add(Holdfast.builder().endpoints(endpoints).ttl(Duration.ofMillis((Long) spec.get("ttlMs"))).build());
      }
      Lock lock = CLIENTS.get(index).getLock((Boolean) spec.get("contended") ? "contended" : "own/" + i);
      threads.add(new Thread(() -> cycle(lock, ready)));
    }
    threads.forEach(Thread::start);
    ready.await();
    Thread.sleep((Long) spec.get("rampUpMs"));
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
    JsonLines.write(Map.of("kind", "samples", "elapsedMs", elapsedMs, "acquireMs", acquireMs));
  }

  private void cycle(Lock lock, CountDownLatch ready) {
    // The first cycle may open a session.
    lock.lock();
    lock.unlock();
    ready.countDown();
    while (!isOver) {
      long begun = System.nanoTime();
      lock.lock();
      double acquired = msSince(begun);
      lock.unlock();
      if (isMeasuring) {
        acquireMs.add(acquired);
      }
    }
  }

  private void runFailover() throws InterruptedException {
    BlockingQueue<List<Long>> grants = new LinkedBlockingQueue<>();
    for (long i = 0; i < (Long) spec.get("clients"); i++) {
      long index = i;
      new Thread(() -> cycleThroughFailures(index, grants)).start();
    }
    while (true) {
      Thread.sleep(100);
      long atMs = System.currentTimeMillis();
      List<List<Long>> latest = new ArrayList<>();
      grants.drainTo(latest);
      JsonLines.write(Map.of("kind", "grants", "grants", latest, "atMs", atMs));
    }
  }

  private void cycleThroughFailures(long index, Queue<List<Long>> grants) {
    String[] endpoints = ((List<?>) spec.get("endpoints")).stream().map(each -> "http://" + each).toArray(String[]::new);
    Holdfast client = Holdfast.builder().endpoints(endpoints).ttl(Duration.ofMillis((Long) spec.get("ttlMs"))).build();
    Duration attempt = Duration.ofMillis((Long) spec.get("attemptMs"));
    for (int abandoned = 0; true; ) {
      try {
        Hold hold = client.acquire(LockRequest.of("own/" + index + "-" + abandoned).deadline(attempt));
        grants.add(List.of(index, System.currentTimeMillis()));
        hold.close();
      } catch (HoldfastException | InterruptedException e) {
        abandoned++;
        LockSupport.parkNanos((Long) spec.get("pauseMs") * 1_000_000);
      }
    }
  }

  private static double msSince(long begunNanos) {
    return (System.nanoTime() - begunNanos) / 1e6;
  }
}
