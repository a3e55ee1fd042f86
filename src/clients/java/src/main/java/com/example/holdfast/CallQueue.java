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
 * Releases go first, and have reserved capacity. Retries are batched only if the failover watch has caused them. A try
 * or batch that is left no longer counts. Confined to the loop.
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
  private final Queue<Call> singleReleases = new ArrayDeque<>();
  private final Queue<Call> batchable = new ArrayDeque<>();
  private final Queue<Call> batchableReleases = new ArrayDeque<>();
  private int singlesInFlight;
  private int releasesInFlight;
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
    (call.request.isRelease() ? singleReleases : singles).add(call);
    scheduleDrain();
  }

  void addBatchable(Call call) {
    (call.request.isRelease() ? batchableReleases : batchable).add(call);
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
      singles.addAll(take(batchable, Integer.MAX_VALUE));
      singleReleases.addAll(take(batchableReleases, Integer.MAX_VALUE));
    }
    boolean isWorthSending = callers < LINGER_CALLERS_MIN || batchableCount() >= callers;
    if (batchableCount() >= BATCH_SIZE_MAX || batchesInFlight == 0 && isWorthSending) {
      flush();
    }
    if (flushTimer == null && canSendBatch()) {
      flushTimer = cluster.threads.schedule(batchesInFlight == 0 ? LINGER_MS : BEHIND_BATCH_MS, this::flush);
    }
    for (Call call : take(singleReleases, CALLS_MAX - releasesInFlight)) {
      releasesInFlight++;
      call.attempt(() -> {
        releasesInFlight--;
        scheduleDrain();
      });
    }
    for (Call call : take(singles, CALLS_MAX - singlesInFlight)) {
      singlesInFlight++;
      call.attempt(() -> {
        singlesInFlight--;
        scheduleDrain();
      });
    }
  }

  private int batchableCount() {
    return batchable.size() + batchableReleases.size();
  }

  /** One batch beyond the limit is reserved for releases. */
  private boolean canSendBatch() {
    return !batchable.isEmpty() && batchesInFlight < BATCHES_MAX
        || !batchableReleases.isEmpty() && batchesInFlight <= BATCHES_MAX;
  }

  private void flush() {
    cancelFlushTimer();
    while (canSendBatch() && !cluster.nodes.table.up().isEmpty()) {
      List<Call> calls = take(batchableReleases, BATCH_SIZE_MAX);
      calls.addAll(take(batchable, batchesInFlight < BATCHES_MAX ? BATCH_SIZE_MAX - calls.size() : 0));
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
    Runnable done = () -> {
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
    List<Json> results = batch.body.list("results");
    for (int i = 0; i < calls.size(); i++) {
      Call call = calls.get(i);
      Response response = responseOf(batch, i < results.size() ? results.get(i) : Json.EMPTY);
      if (!call.scope.isOpen()) {
        continue;
      }
      // A node that has no capacity for the batch still has some for a release.
      if (batch.verdict != Verdict.FINAL && !(batch.hasCode("overloaded") && call.request.isRelease())) {
        call.handle(address, batch);
      } else if (response.verdict == Verdict.FINAL && !Verdict.needsToken(response)) {
        call.handle(address, response);
      } else {
        call.retryAlone(); // The transport then replaces a rejected token.
      }
    }
  }

  /** The calls of a batch that was left have been resent, and may have their results by now. */
  private void distributeLate(Address address, Response batch, List<Call> calls) {
    List<Json> results = batch.verdict == Verdict.FINAL ? batch.body.list("results") : List.of();
    for (int i = 0; i < Math.min(calls.size(), results.size()); i++) {
      calls.get(i).handleLate(address, responseOf(batch, results.get(i)));
    }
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
