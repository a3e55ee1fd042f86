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
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.retry.RetryUntilElapsed;

/** The load process for ZooKeeper, with one Curator client per client. See spec.ts for the protocol. */
public final class ZooKeeperLoad {
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final BufferedReader INPUT =
      new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
  private static final Map<Integer, CuratorFramework> CONNECTED = new ConcurrentHashMap<>();

  private final JsonNode spec;
  private final CuratorFramework[] clients;
  private volatile boolean isMeasuring;
  private volatile boolean isOver;

  private ZooKeeperLoad(JsonNode spec) {
    this.spec = spec;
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
    }
  }

  private void run() throws Exception {
    join(forEachClient(this::connect));
    if (spec.get("work").asText().equals("failover")) {
      runFailover();
    } else {
      runCycles();
    }
  }

  private void connect(int index) throws Exception {
    String endpoints = String.join(",", JSON.convertValue(spec.get("endpoints"), String[].class));
    clients[index] = CONNECTED.computeIfAbsent(index, unused -> {
      // No backoff, which would add to the failover time.
      CuratorFramework client =
          CuratorFrameworkFactory.newClient(endpoints, number("ttlMs"), 15_000, new RetryUntilElapsed(60_000, 10));
      client.start();
      return client;
    });
    clients[index].blockUntilConnected();
  }

  private void runCycles() throws Exception {
    boolean isContended = spec.path("contended").asBoolean();
    int holdersMax = isContended ? Math.max(1, number("permits")) : clients.length;
    AtomicInteger holders = new AtomicInteger();
    BlockingQueue<Double> acquireMs = new LinkedBlockingQueue<>();
    CountDownLatch created = new CountDownLatch(isContended ? 1 : clients.length);
    List<Thread> loops = forEachClient(i -> {
      Callable<AutoCloseable> acquire = acquirer(clients[i], isContended ? "/contended-" + holdersMax : "/own/" + i);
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
        }
      }
    });
    created.await();
    Thread.sleep(number("rampUpMs"));
    long opened = System.nanoTime();
    isMeasuring = true;
    emit(Map.of("kind", "start"));
    Thread.sleep(number("windowMs"));
    isMeasuring = false;
    double elapsedMs = msSince(opened);
    isOver = true;
    emit(Map.of("kind", "end"));
    join(loops);
    emit(Map.of("kind", "samples", "elapsedMs", elapsedMs, "acquireMs", acquireMs));
  }

  /** Returns a function that acquires the lock or a permit. Closing its result releases it. */
  private Callable<AutoCloseable> acquirer(CuratorFramework client, String path) {
    if (number("permits") > 0) {
      return new InterProcessSemaphoreV2(client, path, number("permits"))::acquire;
    }
    InterProcessMutex mutex = new InterProcessMutex(client, path);
    return () -> {
      mutex.acquire();
      return mutex::release;
    };
  }

  private void runFailover() throws Exception {
    BlockingQueue<long[]> recorded = new LinkedBlockingQueue<>();
    forEachClient(i -> {
      for (int abandoned = 0; ; ) {
        InterProcessMutex mutex = new InterProcessMutex(clients[i], "/own/" + i + "-" + abandoned);
        if (!attemptCycle(mutex, () -> recorded.add(new long[] {i, System.currentTimeMillis()}))) {
          abandoned++;
          Thread.sleep(number("pauseMs"));
        }
      }
    });
    while (true) {
      long atMs = System.currentTimeMillis();
      List<long[]> grants = new ArrayList<>();
      recorded.drainTo(grants);
      emit(Map.of("kind", "grants", "grants", grants, "atMs", atMs));
      Thread.sleep(100);
    }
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
