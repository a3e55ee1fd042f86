import static java.nio.charset.StandardCharsets.UTF_8;

import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.HoldfastBuilder;
import com.example.holdfast.HoldfastException;
import com.example.holdfast.LockLostException;
import com.example.holdfast.LockRequest;
import com.example.holdfast.Resource;
import com.example.holdfast.Schedule;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.ZoneId;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Phaser;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** The Java client's application. ../README.md describes its input and output. */
final class Application {
  private static final Holdfast CLIENT = connect(System.getenv("TOKEN_SOURCE"));
  private static final Phaser RUNNING = new Phaser(1);

  private final String id;
  private final String form;
  private final String name;
  private final String key;
  private final long workMs;
  private final long maxHoldMs;
  private final boolean fails;

  private Application(String[] task) {
    id = task[0];
    form = task[1];
    name = task[2];
    key = task[3];
    workMs = Long.parseLong(task[4]);
    maxHoldMs = Long.parseLong(task[5]);
    fails = task[6].equals("fail");
  }

  public static void main(String[] args) throws InterruptedException {
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      CLIENT.shutdown();
      CLIENT.close();
      RUNNING.arriveAndAwaitAdvance();
    }));
    warmUp();
    new BufferedReader(new InputStreamReader(System.in, UTF_8)).lines().forEach(line -> {
      RUNNING.register();
      new Thread(new Application(line.split(" "))::run).start();
    });
  }

  /** On a saturated host, a JVM's first TLS request takes longer than a task's wait timeout. */
  private static void warmUp() throws InterruptedException {
    try {
      CLIENT.holders("app/stock");
    } catch (HoldfastException error) {
      System.err.println("warm-up failed: " + error);
    }
  }

  private static Holdfast connect(String source) {
    HoldfastBuilder builder = Holdfast.builder();
    if (source != null) {
      builder.tokenSupplier(() -> {
        try {
          return Files.readString(Path.of(source));
        } catch (IOException error) {
          throw new UncheckedIOException(error);
        }
      });
    }
    return builder.build();
  }

  private void run() {
    try {
      perform();
      record("result ok");
    } catch (LockLostException error) {
      record("result lock-lost " + error);
    } catch (HoldfastException error) {
      record("result " + error.code() + " " + error);
    } catch (IOException planned) {
      record("result failed");
    } catch (InterruptedException | ExecutionException | RuntimeException error) {
      record("result unknown " + error);
    } finally {
      RUNNING.arriveAndDeregister();
    }
  }

  private void perform() throws IOException, InterruptedException, ExecutionException {
    Resource lock = form.equals("shared") ? Resource.shared(name) : Resource.lock(name);
    LockRequest request =
        LockRequest.of(form.equals("permit") ? Resource.permits(name, 1) : lock).waitAtMost(Duration.ofSeconds(5));
    if (form.equals("elect")) {
      CLIENT.elect(name, id, this::work);
    } else if (form.equals("scheduled")) {
      CLIENT.onceScheduled(request, Schedule.of("* * * * *", ZoneId.of("UTC")), this::work);
    } else if (form.equals("once")) {
      CLIENT.once(request.overdueAfter(Duration.ofSeconds(25)).maxHold(Duration.ofMillis(maxHoldMs)), key, this::work);
    } else {
      try (Hold hold = CLIENT.acquire(request)) {
        work(hold);
        hold.check();
      }
    }
  }

  private void work(Hold hold) throws IOException, InterruptedException {
    record("begin " + hold.fence());
    String state = "failed";
    try {
      if (awaitSignal(hold)) {
        state = "signaled " + hold.lost().exceptionally(canceled -> null).getNow(null);
        Thread.sleep(200);
        return;
      }
      if (form.equals("once")) {
        CLIENT.acquire("steps/" + name).close();
      }
      if (fails) {
        throw new IOException("as planned");
      }
      state = "finished";
    } finally {
      record("end " + state);
    }
  }

  private boolean awaitSignal(Hold hold) {
    try {
      hold.lost().get(workMs, TimeUnit.MILLISECONDS);
      return true;
    } catch (InterruptedException | ExecutionException signaled) {
      return true;
    } catch (TimeoutException finished) {
      return false;
    }
  }

  /** One write, so that the lines of different processes cannot mix. */
  private void record(String text) {
    byte[] line = (id + " " + text.replace('\n', ' ') + "\n").getBytes(UTF_8);
    System.out.write(line, 0, line.length);
    System.out.flush();
  }
}
