package com.example.holdfast;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.stream.Collectors;

/**
 * Limits the short requests in flight, and so their threads and connections. Acquires and releases that queue up are
 * sent as one batch, because a request costs both sides more CPU time than an operation does.
 * Ordinary calls go last, and cannot use all capacity. Retries are batched only after an overload or a failover. A try
 * or batch that is left no longer counts. Confined to the loop.
 */
final class Dispatcher {
  private static final int CALLS_MAX = 16;
  private static final int BATCHES_MAX = 4;
  private static final int BATCH_SIZE_MAX = 128;
  /** How long calls wait for a batch in flight. It limits the latency that batching adds on a slow network. */
  private static final long BEHIND_BATCH_MS = 10;
  /** How long calls wait for the callers of a batch that has just completed, which are likely to call again. */
  private static final long LINGER_MS = 1;
  /** With fewer concurrent callers, lingering would cost more than it saves. */
  private static final int LINGER_CALLERS_MIN = 4;

  /** Separates the requests that must not wait for each other, in the order of their priority. */
  enum Lane {
    /** Releases, records and the other requests of holds. */
    RESERVED,
    /** Acquires that are nested in a hold. */
    NESTED,
    ORDINARY
  }

  private static final class Backlog {
    final Queue<Call> singles = new ArrayDeque<>();
    final Queue<Call> batchable = new ArrayDeque<>();
    int singlesInFlight;
  }

  /** When a queued request last completed. */
  long servedAt = Long.MIN_VALUE / 2;
  /** The lifetime of the batches in flight. */
  final Scope scope;

  private final Cluster cluster;
  private final Map<Lane, Backlog> backlogs = new EnumMap<>(Lane.class);
  private int batchesInFlight;
  private long lastSentAt;
  private long lastBatchMs;
  private boolean isDrainScheduled;
  /** The number of recent concurrent callers, which is the size worth lingering for. */
  private int callers;
  /** Sends the batchable calls when they have waited long enough. Null if none is waiting. */
  private Loop.Task flushTimer;

  Dispatcher(Cluster cluster) {
    this.cluster = cluster;
    scope = new Scope(cluster.threads);
    for (Lane lane : Lane.values()) {
      backlogs.put(lane, new Backlog());
    }
  }

  void add(Call call) {
    backlogs.get(call.request.lane()).singles.add(call);
    scheduleDrain();
  }

  void addBatchable(Call call) {
    backlogs.get(call.request.lane()).batchable.add(call);
    scheduleDrain();
  }

  /** Draining after the loop's pending tasks lets their calls join the same batch. */
  private void scheduleDrain() {
    if (!isDrainScheduled) {
      isDrainScheduled = true;
      cluster.threads.execute(this::drain);
    }
  }

  private void drain() {
    isDrainScheduled = false;
    if (cluster.nodes.table.up().isEmpty()) {
      backlogs.values().forEach(each -> each.singles.addAll(take(each.batchable, Integer.MAX_VALUE)));
    }
    boolean isWorthSending = callers < LINGER_CALLERS_MIN || batchableCount() >= callers;
    if (batchableCount() >= BATCH_SIZE_MAX || batchesInFlight == 0 && isWorthSending) {
      flush();
    }
    if (flushTimer == null && canSendBatch()) {
      flushTimer = cluster.threads.schedule(flushDelayMs(), this::flush);
    }
    for (Backlog backlog : backlogs.values()) {
      for (Call call : take(backlog.singles, CALLS_MAX - backlog.singlesInFlight)) {
        backlog.singlesInFlight++;
        call.attempt(() -> {
          backlog.singlesInFlight--;
          scheduleDrain();
        });
      }
    }
  }

  /** On a slow network, the batches are spread over a response time. Otherwise later calls would wait for a whole one. */
  private long flushDelayMs() {
    if (batchesInFlight < BATCHES_MAX / 2) {
      return batchesInFlight == 0 ? LINGER_MS : BEHIND_BATCH_MS;
    }
    return Math.max(BEHIND_BATCH_MS, lastSentAt + lastBatchMs / (BATCHES_MAX - 1) - Clock.now());
  }

  private int batchableCount() {
    int count = 0;
    for (Backlog backlog : backlogs.values()) {
      count += backlog.batchable.size();
    }
    return count;
  }

  private boolean canSendBatch() {
    return backlogs.keySet().stream().anyMatch(lane -> hasRoom(lane) && !backlogs.get(lane).batchable.isEmpty());
  }

  /** Each higher priority allows one more batch. */
  private boolean hasRoom(Lane lane) {
    return batchesInFlight < BATCHES_MAX + Lane.ORDINARY.ordinal() - lane.ordinal();
  }

  private void flush() {
    cancelFlushTimer();
    while (canSendBatch() && !cluster.nodes.table.up().isEmpty()) {
      List<Call> calls = new ArrayList<>();
      backlogs.forEach((lane, backlog) -> {
        calls.addAll(take(backlog.batchable, hasRoom(lane) ? BATCH_SIZE_MAX - calls.size() : 0));
      });
      calls.stream().filter(Call::isObsolete).forEach(this::add);
      calls.removeIf(Call::isObsolete);
      sendBatch(calls);
    }
    if (batchableCount() > 0 && cluster.nodes.table.up().isEmpty()) {
      scheduleDrain();
    }
  }

  private void cancelFlushTimer() {
    if (flushTimer != null) {
      flushTimer.cancel();
      flushTimer = null;
    }
  }

  /** Skips canceled calls. */
  private static List<Call> take(Queue<Call> queue, int count) {
    List<Call> calls = new ArrayList<>();
    while (calls.size() < count && !queue.isEmpty()) {
      Call call = queue.remove();
      if (call.scope.isOpen()) {
        calls.add(call);
      }
    }
    return calls;
  }

  private void sendBatch(List<Call> calls) {
    if (calls.isEmpty()) {
      return;
    }
    batchesInFlight++;
    long sentAt = Clock.now();
    lastSentAt = sentAt;
    Runnable done = () -> {
      lastBatchMs = Clock.now() - sentAt;
      batchesInFlight--;
      callers = calls.size() + batchableCount();
      cancelFlushTimer();
      scheduleDrain();
    };
    if (calls.size() == 1) {
      calls.get(0).attempt(done);
      return;
    }
    Address address = cluster.nodes.table.up().get(0);
    List<Object> operations = calls.stream().map(call -> call.request.operation).collect(Collectors.toList());
    Request request = Request.post("/v1/batch", Map.of("operations", operations));
    Try batch = new Try(cluster, address, request, scope, response -> {
      done.run();
      distribute(address, response, calls);
    });
    batch.resendable(() -> calls.stream().allMatch(Call::mayResend), late -> distributeLate(address, late, calls));
    calls.forEach(call -> call.recordTry(batch));
    cluster.failover.watch(batch.start());
  }

  private void distribute(Address address, Response batch, List<Call> calls) {
    List<Json> results = resultsOf(batch, calls);
    for (int i = 0; i < calls.size(); i++) {
      Call call = calls.get(i);
      Response response = responseOf(batch, i < results.size() ? results.get(i) : Json.EMPTY);
      if (!call.scope.isOpen()) {
        continue;
      }
      // A node that has no capacity for the batch still has some for a release.
      boolean hasOwnCapacity = batch.hasCode("overloaded") && call.request.lane() == Lane.RESERVED;
      if (batch.verdict != Verdict.FINAL && !hasOwnCapacity) {
        call.handle(address, batch);
      } else if (response.verdict == Verdict.FINAL && !Verdict.needsToken(response) || response.hasCode("overloaded")) {
        call.handle(address, response);
      } else {
        call.retryAlone(); // The transport then replaces a rejected token.
      }
    }
  }

  /** The calls of a batch that was left have been resent, and may have their results by now. */
  private void distributeLate(Address address, Response batch, List<Call> calls) {
    List<Json> results = batch.verdict == Verdict.FINAL ? resultsOf(batch, calls) : List.of();
    for (int i = 0; i < results.size(); i++) {
      calls.get(i).handleLate(address, responseOf(batch, results.get(i)));
    }
  }

  /** Only its position ties a result to a call, so a list of another length is unusable. */
  private static List<Json> resultsOf(Response batch, List<Call> calls) {
    List<Json> results = batch.body.list("results");
    return results.size() == calls.size() ? results : List.of();
  }

  private Response responseOf(Response batch, Json result) {
    Response response = new Response((int) result.number("status"), result.get("body"));
    response.node = batch.node;
    response.term = batch.term;
    response.sentAt = batch.sentAt;
    response.isRetried = batch.isRetried;
    response.verdict = Verdict.of(response, cluster.idCheck.current.id, false);
    return response;
  }
}
