package com.example.holdfast;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.stream.Collectors;

/**
 * Limits the short requests in flight, and so their threads and connections. Acquires and releases that queue up are
 * sent as one batch, because a request costs both sides more CPU time than an operation does.
 * Retries are never batched. Confined to the loop.
 */
final class CallQueue {
  private static final int CALLS_MAX = 16;
  private static final int BATCHES_MAX = 4;
  private static final int BATCH_SIZE_MAX = 128;
  /** How long calls wait for a batch in flight. It limits the latency that batching adds on a slow network. */
  private static final long BEHIND_BATCH_MS = 10;
  /** How long calls wait for the callers of a batch that has just completed, which are likely to call again. */
  private static final long LINGER_MS = 1;
  /** With fewer concurrent callers, lingering would cost more than it saves. */
  private static final int LINGER_CALLERS_MIN = 4;

  /** When a queued request last completed. */
  long servedAt = Long.MIN_VALUE / 2;
  /** The lifetime of the batches in flight. */
  final Scope scope;

  private final Cluster cluster;
  private final Queue<Call> singles = new ArrayDeque<>();
  private final Queue<Call> batchable = new ArrayDeque<>();
  private int singlesInFlight;
  private int batchesInFlight;
  private boolean isDrainScheduled;
  /** The number of recent concurrent callers, which is the size worth lingering for. */
  private int callers;
  /** Sends the batchable calls when they have waited long enough. Null if none is waiting. */
  private Loop.Task flushTimer;

  CallQueue(Cluster cluster) {
    this.cluster = cluster;
    scope = new Scope(cluster.threads);
  }

  void add(Call call) {
    singles.add(call);
    scheduleDrain();
  }

  void addBatchable(Call call) {
    batchable.add(call);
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
    if (!cluster.nodes.hasReachableLeader()) {
      singles.addAll(take(batchable, Integer.MAX_VALUE));
    }
    boolean isWorthSending = callers < LINGER_CALLERS_MIN || batchable.size() >= callers;
    if (batchable.size() >= BATCH_SIZE_MAX || batchesInFlight == 0 && isWorthSending) {
      flush();
    }
    if (!batchable.isEmpty() && flushTimer == null && batchesInFlight < BATCHES_MAX) {
      flushTimer = cluster.threads.schedule(batchesInFlight == 0 ? LINGER_MS : BEHIND_BATCH_MS, this::flush);
    }
    for (Call call : take(singles, CALLS_MAX - singlesInFlight)) {
      singlesInFlight++;
      call.attempt(() -> {
        singlesInFlight--;
        scheduleDrain();
      });
    }
  }

  private void flush() {
    cancelFlushTimer();
    while (batchesInFlight < BATCHES_MAX && !batchable.isEmpty() && cluster.nodes.hasReachableLeader()) {
      sendBatch(take(batchable, BATCH_SIZE_MAX));
    }
    if (!batchable.isEmpty() && !cluster.nodes.hasReachableLeader()) {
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
    Runnable done = () -> {
      batchesInFlight--;
      callers = calls.size() + batchable.size();
      cancelFlushTimer();
      scheduleDrain();
    };
    if (calls.size() == 1) {
      calls.get(0).attempt(done);
      return;
    }
    String origin = cluster.nodes.leader;
    List<Object> operations = calls.stream().map(call -> call.request.operation).collect(Collectors.toList());
    Request request = Request.post("/v1/batch", Map.of("operations", operations));
    cluster.failover.send(origin, request, scope, response -> {
      done.run();
      distribute(origin, response, calls);
    });
  }

  private static void distribute(String origin, Response batch, List<Call> calls) {
    List<Json> results = batch.body.list("results");
    for (int i = 0; i < calls.size(); i++) {
      Call call = calls.get(i);
      Json result = i < results.size() ? results.get(i) : Json.EMPTY;
      Response response = new Response((int) result.number("status"), result.get("body"));
      response.term = batch.term;
      response.isRetried = batch.isRetried;
      if (!call.scope.isOpen()) {
        continue;
      }
      if (!Call.isFinal(batch)) {
        call.handle(origin, batch);
      } else if (Call.isFinal(response)) {
        call.handle(origin, response);
      } else {
        call.retryAlone();
      }
    }
  }
}
