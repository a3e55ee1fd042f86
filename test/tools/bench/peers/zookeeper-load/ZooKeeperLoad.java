import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.retry.RetryUntilElapsed;

/**
 * The load process for ZooKeeper: one Curator client, and so one session, per client. Reads one spec per line
 * from stdin and prints events as JSON lines, as defined in ../../spec.ts. Reports raw samples, so that the
 * statistics of all systems come from the same code.
 */
public final class ZooKeeperLoad {
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final BufferedReader INPUT =
      new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));

  private final JsonNode spec;
  private final String prefix;
  private final CuratorFramework[] clients;
  private volatile boolean isMeasuring;
  private volatile boolean isOver;

  private ZooKeeperLoad(JsonNode spec) {
    this.spec = spec;
    prefix = "/" + spec.get("prefix").asText();
    clients = new CuratorFramework[number("clients")];
  }

  /** Runs all specs in one JVM, so that only the first window pays for JIT compilation. */
  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      emit(Map.of("kind", "failed", "text", error.toString()));
      Runtime.getRuntime().halt(1);
    });
    for (String line = INPUT.readLine(); line != null; line = INPUT.readLine()) {
      new ZooKeeperLoad(JSON.readTree(line)).run();
      emit(Map.of("kind", "done"));
    }
  }

  private void run() throws Exception {
    join(forEachClient(this::connect));
    if (spec.get("work").asText().equals("failover")) {
      runFailover();
    } else {
      runCycles();
    }
    join(forEachClient(i -> clients[i].close()));
  }

  private void connect(int index) throws Exception {
    String endpoints = String.join(",", JSON.convertValue(spec.get("endpoints"), String[].class));
    int ttlMs = number("ttlMs");
    // No backoff, which would add to the failover time.
    clients[index] = CuratorFrameworkFactory.newClient(endpoints, ttlMs, ttlMs, new RetryUntilElapsed(60_000, 10));
    clients[index].start();
    clients[index].blockUntilConnected();
  }

  /** Runs W1a, W2 or W3, and reports the cycles that complete within the window. */
  private void runCycles() throws Exception {
    boolean isContended = spec.path("isContended").asBoolean();
    int holdersMax = isContended ? spec.path("permits").asInt(1) : clients.length;
    AtomicInteger holders = new AtomicInteger();
    BlockingQueue<Double> acquireMs = new LinkedBlockingQueue<>();
    BlockingQueue<Double> pairMs = new LinkedBlockingQueue<>();
    CountDownLatch created = new CountDownLatch(isContended ? 1 : clients.length);
    List<Thread> loops = forEachClient(i -> {
      Callable<AutoCloseable> acquire = acquirer(clients[i], isContended ? prefix : prefix + "/" + i);
      // The first cycle also creates the parent znodes, which is not part of the measurement.
      acquire.call().close();
      created.countDown();
      while (!isOver) {
        long begun = System.nanoTime();
        AutoCloseable held = acquire.call();
        double acquired = msSince(begun);
        if (holders.incrementAndGet() > holdersMax) {
          throw new IllegalStateException("more than " + holdersMax + " concurrent holders");
        }
        holders.decrementAndGet();
        held.close();
        if (isMeasuring) {
          acquireMs.add(acquired);
          pairMs.add(msSince(begun));
        }
      }
    });
    created.await();
    Thread.sleep(number("warmupMs"));
    long opened = System.nanoTime();
    isMeasuring = true;
    emit(Map.of("kind", "start"));
    Thread.sleep(number("windowMs"));
    isMeasuring = false;
    double elapsedMs = msSince(opened);
    isOver = true;
    emit(Map.of("kind", "end"));
    join(loops);
    emit(Map.of("kind", "samples", "elapsedMs", elapsedMs, "acquireMs", acquireMs, "pairMs", pairMs));
  }

  /** Returns a function that acquires the lock or a permit. Closing its result releases it. */
  private Callable<AutoCloseable> acquirer(CuratorFramework client, String path) {
    if (spec.has("permits")) {
      return new InterProcessSemaphoreV2(client, path, number("permits"))::acquire;
    }
    InterProcessMutex mutex = new InterProcessMutex(client, path);
    return () -> {
      mutex.acquire();
      return mutex::release;
    };
  }

  /** Runs W4, and reports the grants every 100 ms until the next line of input. */
  private void runFailover() throws Exception {
    AtomicInteger failures = new AtomicInteger();
    BlockingQueue<long[]> recorded = new LinkedBlockingQueue<>();
    List<Thread> loops = forEachClient(i -> {
      for (int abandoned = 0; !isOver; ) {
        InterProcessMutex mutex = new InterProcessMutex(clients[i], prefix + "/" + i + "-" + abandoned);
        if (!attemptCycle(mutex, () -> recorded.add(new long[] {i, System.currentTimeMillis()}))) {
          abandoned++;
          failures.incrementAndGet();
          Thread.sleep(number("pauseMs"));
        }
      }
    });
    while (!INPUT.ready()) {
      long atMs = System.currentTimeMillis();
      List<long[]> grants = new ArrayList<>();
      recorded.drainTo(grants);
      emit(Map.of("kind", "grants", "grants", grants, "atMs", atMs, "failedAttempts", failures.get()));
      Thread.sleep(100);
    }
    INPUT.readLine();
    isOver = true;
    join(loops);
  }

  /**
   * The timeout does not cover a request in flight. Interrupting that request would not help: a session has
   * one connection, so the retry would queue behind it.
   */
  private boolean attemptCycle(InterProcessMutex mutex, Runnable onGrant) {
    try {
      if (!mutex.acquire(number("attemptMs"), TimeUnit.MILLISECONDS)) {
        return false;
      }
      onGrant.run();
      mutex.release();
      return true;
    } catch (Exception error) {
      return false;
    }
  }

  private interface ClientTask {
    void run(int index) throws Exception;
  }

  private List<Thread> forEachClient(ClientTask task) {
    List<Thread> threads = new ArrayList<>();
    for (int i = 0; i < clients.length; i++) {
      int index = i;
      threads.add(new Thread(() -> {
        try {
          task.run(index);
        } catch (Exception error) {
          throw new IllegalStateException(error);
        }
      }));
    }
    threads.forEach(Thread::start);
    return threads;
  }

  private static void join(List<Thread> threads) throws InterruptedException {
    for (Thread thread : threads) {
      thread.join();
    }
  }

  private int number(String key) {
    return spec.get(key).asInt();
  }

  private static double msSince(long begunNanos) {
    return (System.nanoTime() - begunNanos) / 1e6;
  }

  private static void emit(Map<String, Object> event) {
    System.out.println(JSON.valueToTree(event).toString());
  }
}
