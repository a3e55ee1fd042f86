import com.example.holdfast.Holdfast;
import com.example.holdfast.JsonLines;
import com.example.holdfast.LockLostException;
import com.example.holdfast.LockRequest;
import java.time.Duration;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/** The traffic process for the Java library's asynchronous API. See ../testbed/traffic.ts for the protocol. */
final class JavaTraffic {
  private final String traffic;
  private final long deadlineMs;
  /** Null if each call has its own client. */
  private final Holdfast shared;
  private final Executor threads = Executors.newCachedThreadPool();
  private final AtomicLong serial = new AtomicLong();
  private final AtomicLong started = new AtomicLong();
  private final AtomicLong completed = new AtomicLong();
  private final AtomicLong failed = new AtomicLong();
  private final AtomicLong lost = new AtomicLong();
  private final AtomicLong probed = new AtomicLong();
  private volatile String lastError = "";
  private volatile boolean isLooping;

  private JavaTraffic(String traffic, long deadlineMs) {
    this.traffic = traffic;
    this.deadlineMs = deadlineMs;
    shared = traffic.equals("short-lived") ? null : Holdfast.create();
  }

  public static void main(String[] args) {
    JavaTraffic process = new JavaTraffic(args[0], Long.parseLong(args[1]));
    Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(process::report, 0, 100, TimeUnit.MILLISECONDS);
    for (Scanner input = new Scanner(System.in); input.hasNext(); ) {
      process.handle(input.next(), input.nextInt());
    }
    Runtime.getRuntime().halt(0);
  }

  private void report() {
    JsonLines.write(Map.of("atMs", System.currentTimeMillis(), "completed", completed.get(), "failed", failed.get(),
        "started", started.get(), "lost", lost.get(), "probed", probed.get(), "error", lastError));
  }

  private void handle(String command, int count) {
    isLooping = command.equals("loop");
    for (int i = 0; i < count; i++) {
      if (command.equals("loop")) {
        loop();
      } else if (command.equals("call")) {
        counted();
      } else {
        attempt().thenRun(probed::incrementAndGet);
      }
    }
  }

  private void loop() {
    if (isLooping) {
      counted().thenAccept(succeeded ->
          (succeeded ? threads : CompletableFuture.delayedExecutor(100, TimeUnit.MILLISECONDS, threads)).execute(this::loop));
    }
  }

  private CompletableFuture<Boolean> counted() {
    started.incrementAndGet();
    return attempt().handle((result, error) -> {
      if (error == null) {
        completed.incrementAndGet();
        return true;
      }
      Throwable cause = error instanceof CompletionException ? error.getCause() : error;
      if (cause instanceof LockLostException) {
        lost.incrementAndGet();
      }
      lastError = cause.toString();
      failed.incrementAndGet();
      return false;
    });
  }

  private CompletableFuture<Void> attempt() {
    if (shared != null) {
      return cycle(shared);
    }
    // Closing a client blocks.
    return CompletableFuture.runAsync(() -> {
      try (Holdfast own = Holdfast.create()) {
        cycle(own).join();
      }
    }, threads);
  }

  private CompletableFuture<Void> cycle(Holdfast client) {
    LockRequest request = LockRequest.of(traffic.equals("hot") ? "load/hot" : "load/" + serial.incrementAndGet());
    return client.withLockAsync(
        deadlineMs > 0 ? request.waitAtMost(Duration.ofMillis(deadlineMs)) : request,
        hold -> CompletableFuture.completedFuture(null));
  }
}
