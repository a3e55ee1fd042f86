import com.example.holdfast.DeadlockException;
import com.example.holdfast.Hold;
import com.example.holdfast.Holder;
import com.example.holdfast.Holders;
import com.example.holdfast.Holdfast;
import com.example.holdfast.Job;
import com.example.holdfast.JsonLines;
import com.example.holdfast.Keys;
import com.example.holdfast.Leader;
import com.example.holdfast.LockLostException;
import com.example.holdfast.LockRequest;
import com.example.holdfast.NotAcquiredException;
import com.example.holdfast.NotRecordedException;
import com.example.holdfast.Resource;
import com.example.holdfast.Revocation;
import com.example.holdfast.Schedule;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.Field;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.ZoneOffset;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;

/** The conformance driver for the Java client. The protocol is in test/conformance/README.md. */
final class JavaDriver {
  private static final String FEATURES = "shared permits slots several notes once named max-hold elections changes "
      + "deadlock cancel check crowd position failover tls invalid clock callbacks break inspect supplier "
      + "shutdown refresh outcomes measure interrupts divide";

  private static final Map<Object, JavaDriver> CALLS = new ConcurrentHashMap<>();
  private static final Map<String, Holdfast> CLIENTS = new ConcurrentHashMap<>();
  private static volatile Holdfast client;
  private static volatile boolean isBroken;

  private final Map<?, ?> request;
  /** Completed by `resume`, or by the `release` of an election. */
  private final CompletableFuture<Void> resumed = new CompletableFuture<>();
  private final CompletableFuture<Void> campaignEnded = new CompletableFuture<>();
  private CompletableFuture<Hold> hold;
  private volatile List<?> keys;

  private JavaDriver(Map<?, ?> request) {
    this.request = request;
  }

  public static void main(String[] args) throws IOException {
    ExecutorService threads = Executors.newCachedThreadPool();
    for (Map<?, ?> request = JsonLines.read(); request != null; request = JsonLines.read()) {
      JavaDriver call = new JavaDriver(request);
      CALLS.put(request.get("id"), call);
      if (request.get("op").equals("acquire")) {
        call.respondTo(call::acquire);
      } else {
        threads.execute(() -> call.respondTo(call::handle));
      }
    }
    Runtime.getRuntime().halt(0);
  }

  /** A handler that returns null responds by itself. */
  private void respondTo(Callable<Map<String, ?>> handler) {
    try {
      Map<String, ?> response = handler.call();
      if (response != null) {
        emit(response);
      }
    } catch (Exception | Error e) {
      fail(e);
    }
  }

  private Map<String, ?> handle() throws Exception {
    JavaDriver target = request.containsKey("hold") ? CALLS.get(request.get("hold")) : null;
    switch (string("op")) {
      case "open":
        return open();
      case "cancel":
        target.hold.cancel(false);
        return Map.of();
      case "check":
        return Map.of("held", target.hold.join().isValid());
      case "write":
        target.hold.join().writeNote(string("note"));
        return Map.of();
      case "release":
        target.release();
        return Map.of();
      case "nest":
        return client.withLock(LockRequest.of(string("outer")), outer -> {
          emit(Map.of("event", "outer"));
          resumed.join();
          return client.withLock(LockRequest.of(string("inner")), inner -> Map.of());
        });
      case "work":
        work();
        return Map.of();
      case "cancel-job":
        cancelJob();
        return Map.of();
      case "close":
        CLIENTS.get(clientName()).close();
        return Map.of();
      case "health":
        CLIENTS.get(clientName()).checkHealth();
        return Map.of();
      case "shutdown":
        return Map.of("drained", client.shutdown(duration("timeoutMs")));
      case "holders":
        Holders holders = client.holdersWithRevision(string("name"));
        return Map.of("labels", List.of(holders.stream().map(Holder::label).toArray()), "revision", holders.revision());
      case "semaphore":
        return semaphore();
      case "divide":
        divide();
        return Map.of();
      case "set-keys":
        target.keys = (List<?>) request.get("keys");
        return Map.of();
      case "revocation":
        return Collections.singletonMap("reason", target.hold.join().revocation().map(Revocation::reason).orElse(null));
      case "break":
        breakClientThreads();
        return Map.of();
      case "repair":
        isBroken = false;
        return Map.of();
      case "resume":
        target.resumed.complete(null);
        return Map.of();
      case "once":
        return Map.of("ran", client.once(LockRequest.of(string("name")), string("key"), held -> {}));
      case "elect":
        client.elect(string("name"), string("value"), term -> {
          emit(Map.of("fence", term.fence()));
          resumed.get();
        });
        campaignEnded.complete(null);
        return null;
      case "observe":
        client.observe(string("name"), leader -> {
          Map<String, String> event = new HashMap<>(Map.of("event", "leader"));
          event.put("value", leader.map(Leader::value).orElse(null));
          emit(event);
        });
        return null;
      case "changes":
        client.changes(string("prefix"), 0, change -> emit(Map.of("event", "change", "state", change.state())));
        return null;
      case "set-clock":
        long byMs = ((Number) request.get("byMs")).longValue();
        replaceWallClock(before -> () -> before.getAsLong() + byMs);
        return Map.of();
      default:
        throw new IllegalArgumentException("unknown operation " + string("op"));
    }
  }

  private void work() throws Exception {
    LockRequest wanted = LockRequest.of(string("name"));
    if (request.containsKey("maxHoldMs")) {
      wanted = wanted.maxHold(duration("maxHoldMs"));
    }
    if (request.containsKey("waitMs")) {
      wanted = wanted.waitAtMost(duration("waitMs"));
    }
    if (request.containsKey("overdueAfterMs")) {
      wanted = wanted.overdueAfter(duration("overdueAfterMs"));
    }
    Job<ExecutionException> job = this::runJob;
    if (request.containsKey("keepsError")) {
      wanted = wanted.keepError();
    }
    if (request.containsKey("schedule")) {
      Schedule schedule = Schedule.of(string("schedule"), ZoneOffset.UTC).dueWithin(Duration.ofMinutes(1));
      client.onceScheduled(wanted, request.containsKey("rerun") ? schedule.rerun() : schedule, job);
    } else if (request.containsKey("leads")) {
      client.elect(string("leads"), "value", term -> {
        client.once(LockRequest.of(string("name")), "k", job);
        Thread.sleep(Long.MAX_VALUE);
      });
    } else if (string("via").equals("elect")) {
      client.elect(string("name"), "value", job);
    } else if (string("via").equals("once")) {
      client.once(wanted, request.containsKey("key") ? string("key") : "k", job);
    } else {
      client.withLock(wanted, held -> {
        job.run(held);
        if (request.containsKey("releases")) {
          held.close();
        }
        return null;
      });
    }
  }

  private Map<String, ?> semaphore() throws InterruptedException {
    if (request.containsKey("capacity")) {
      client.setCapacity(string("name"), ((Number) request.get("capacity")).intValue());
    }
    return client.semaphoreStatus(string("name"))
        .map(s -> Map.<String, Object>of(
            "capacity", s.capacity(), "held", s.held(), "available", s.available(), "waiting", s.waiting(),
            "isSet", s.isSet()))
        .orElse(Map.of());
  }

  private void divide() throws InterruptedException, ExecutionException {
    keys = (List<?>) request.get("keys");
    Keys source = Keys.from(() -> keys.stream().map(String::valueOf).collect(Collectors.toList()), Duration.ofMillis(200))
        .errorListener((key, error) -> emit(Map.of("event", "failed", "key", key)));
    CLIENTS.get(clientName()).divide(string("name"), source, (key, held) -> {
      emit(Map.of("event", "working", "key", key, "fence", held.fence()));
      if (request.containsKey("fails")) {
        throw new IOException("The work failed.");
      }
      try {
        while (true) {
          Thread.sleep(request.containsKey("tickMs") ? duration("tickMs").toMillis() : Long.MAX_VALUE);
          emit(Map.of("event", "tick", "key", key, "fence", held.fence()));
        }
      } catch (InterruptedException e) {
        emit(Map.of("event", "signaled", "key", key, "fence", held.fence()));
        if (request.containsKey("lingers")) {
          resumed.join();
        }
      }
    });
  }

  private void cancelJob() throws InterruptedException {
    LockRequest wanted = LockRequest.of(string("name"));
    if (string("via").equals("once")) {
      client.once(wanted, "k", held -> Thread.currentThread().interrupt());
    } else {
      client.withLock(wanted.overdueAfter(duration("overdueAfterMs")), held -> {
        Thread.currentThread().interrupt();
        return null;
      });
    }
  }

  private void runJob(Hold held) throws InterruptedException, ExecutionException {
    if (request.containsKey("closes")) {
      client.close();
    } else if (Boolean.TRUE.equals(request.get("shutsDown"))) {
      client.shutdown(Duration.ofMinutes(10));
    }
    emit(Map.of("event", "working"));
    try {
      held.interruptOnLoss();
      resumed.get();
    } catch (InterruptedException e) {
      emit(Map.of("event", "signaled"));
      if (Boolean.TRUE.equals(request.get("failsOnSignal"))) {
        throw new IllegalStateException("The work failed.");
      }
      resumed.join();
    }
    if (Boolean.TRUE.equals(request.get("fails"))) {
      throw new IllegalStateException("the work failed: " + held.jobKey());
    } else if (request.containsKey("inner")) {
      Callable<Void> task = () -> client.withLock(LockRequest.of(string("inner")), inner -> null);
      client.holders(string("inner")); // A call on the function's own thread needs no wrapper.
      Executors.newCachedThreadPool().submit(held.wrap(task)).get();
    }
  }

  /** The client's threads read the clock throughout, so this fails them at arbitrary points, as a full heap does. */
  private static void breakClientThreads() throws ReflectiveOperationException {
    isBroken = true;
    replaceWallClock(before -> () -> {
      if (isBroken && Thread.currentThread().getName().startsWith("holdfast-")) {
        throw new OutOfMemoryError("simulated");
      }
      return before.getAsLong();
    });
  }

  private static void replaceWallClock(UnaryOperator<LongSupplier> change) throws ReflectiveOperationException {
    Class<?> clock = Class.forName("com.example.holdfast.Clock");
    Field wallMs = clock.getDeclaredField("wallMs");
    wallMs.setAccessible(true);
    synchronized (clock) {
      wallMs.set(null, change.apply((LongSupplier) wallMs.get(null)));
    }
  }

  private Map<String, ?> open() {
    var builder = Holdfast.builder().ttl(duration("ttlMs"))
        .callListener(call -> JsonLines.write(Map.of("event", "call", "name", call.name(), "outcome", call.outcome())))
        .stateListener(state -> JsonLines.write(Map.of("event", "state", "state", state.name().toLowerCase())))
        .waitFailedListener(wait -> JsonLines.write(Map.of("event", "wait-failed", "name", wait.name())));
    Duration timeout = request.containsKey("timeoutMs") ? duration("timeoutMs") : Duration.ofSeconds(30);
    if (!timeout.isZero()) {
      builder.timeout(timeout);
    }
    if (request.containsKey("endpoints")) {
      builder.endpoints(((List<?>) request.get("endpoints")).toArray(new String[0]));
    }
    if (request.containsKey("tokenFile")) {
      builder.tokenSupplier(this::readToken);
    }
    client = (request.containsKey("as") ? builder.as(string("as")) : builder).build();
    CLIENTS.put(clientName(), client);
    if (Boolean.TRUE.equals(request.get("handlesSigterm"))) {
      Runtime.getRuntime().addShutdownHook(new Thread(client::shutdown));
    }
    return Map.of("features", List.of(FEATURES.split(" ")));
  }

  private String readToken() {
    try {
      String token = Files.readString(Path.of(string("tokenFile")));
      JsonLines.write(Map.of("event", "token"));
      return token.equals("stall") ? new CompletableFuture<String>().join() : token;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private Map<String, ?> acquire() {
    List<?> resources = (List<?>) request.get("resources");
    LockRequest wanted =
        LockRequest.of(resources.stream().map(each -> resource((Map<?, ?>) each)).toArray(Resource[]::new));
    if (request.containsKey("waitMs")) {
      wanted = wanted.waitAtMost(duration("waitMs"));
    }
    if (request.containsKey("maxHoldMs")) {
      wanted = wanted.maxHold(duration("maxHoldMs"));
    }
    if (request.containsKey("exits")) {
      exitAfter(wanted);
    }
    hold = CLIENTS.get(clientName()).acquireAsync(wanted);
    if (request.containsKey("deadlineMs")) {
      hold.orTimeout(duration("deadlineMs").toMillis(), TimeUnit.MILLISECONDS);
    }
    hold.whenComplete((held, error) -> {
      if (error != null) {
        fail(error);
        return;
      }
      emit(Map.of("fence", held.fence(), "note", held.note(), "slots", held.slots()));
      held.lost().thenRun(() -> emit(Map.of("event", "lost")));
    });
    return null;
  }

  /** Uses the blocking call, which an interrupt cancels: a future fails before its claim is withdrawn. */
  private void exitAfter(LockRequest wanted) {
    if (request.containsKey("deadlineMs")) {
      CompletableFuture.delayedExecutor(duration("deadlineMs").toMillis(), TimeUnit.MILLISECONDS)
          .execute(Thread.currentThread()::interrupt);
    }
    try {
      client.acquire(wanted);
    } catch (InterruptedException | RuntimeException e) {
      Runtime.getRuntime().halt(1);
    }
    throw new IllegalStateException("The call was expected to fail.");
  }

  private Resource resource(Map<?, ?> fields) {
    if (fields.containsKey("lock")) {
      String name = fields.get("lock") + (request.containsKey("invalid") ? "\ud800" : "");
      return "shared".equals(fields.get("mode")) ? Resource.shared(name) : Resource.lock(name);
    }
    int count = ((Number) fields.get("permits")).intValue();
    int capacity = ((Number) fields.get("capacity")).intValue();
    Resource permits = Resource.permits((String) fields.get("semaphore"), count, capacity);
    return Boolean.TRUE.equals(fields.get("slots")) ? permits.withSlots() : permits;
  }

  private void release() {
    if (hold != null) {
      hold.join().close();
    } else {
      resumed.complete(null);
      campaignEnded.join();
    }
  }

  private void fail(Throwable error) {
    emit(Map.of("error", kindOf(error), "message", error.toString()));
  }

  private static String kindOf(Throwable error) {
    if (error instanceof DeadlockException) {
      return "deadlock";
    } else if (error instanceof NotAcquiredException) {
      return ((NotAcquiredException) error).reason().equals("superseded") ? "superseded" : "not-acquired";
    } else if (error instanceof LockLostException) {
      return "lost";
    } else if (error instanceof NotRecordedException) {
      return "not-recorded";
    }
    return error instanceof CancellationException || error instanceof TimeoutException ? "cancelled" : "other";
  }

  private void emit(Map<String, ?> fields) {
    Map<String, Object> line = new HashMap<>(fields);
    line.put("id", request.get("id"));
    JsonLines.write(line);
  }

  private String clientName() {
    return request.containsKey("client") ? string("client") : "";
  }

  private String string(String key) {
    return (String) request.get(key);
  }

  private Duration duration(String key) {
    return Duration.ofMillis((Long) request.get(key));
  }
}
