package com.example.holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;

/** Ties the report on some work to its start. Not for the loop. */
final class Attempt {
  private static final int ERROR_LENGTH_MAX = 2_048;
  /** How long a start is retried for the cluster's version, which a new leader raises once it knows every member's. */
  private static final long VERSION_RETRY_MS = 5_000;

  /** Null if nothing was announced. */
  String id;
  /** The cluster has not said whether the job is due, so no work has run. */
  boolean hasStartFailed;

  private final Hold hold;
  private final Session session;
  private final Cluster cluster;
  private final boolean isStep;
  private boolean isMonitored;
  private boolean isConfirmed;
  /** Null except for a monitored step, which is lost if this session ends. */
  private StepLease lease;

  Attempt(Hold hold) {
    this.hold = hold;
    session = hold.claim.session;
    cluster = session.cluster;
    isStep = session.client.named != null;
  }

  /** Throws only if the hold is lost. If the cluster does not confirm the start, the work runs unmonitored. */
  void startMonitored() {
    Response response = send(prepare(Map.of()));
    if (!response.isOk()) {
      cluster.threads.warn("The job \"" + hold.request + "\" runs unmonitored", response.error());
    }
  }

  /** Starts a run-once job. If the response says that it is due, the cluster has reserved space for its record. */
  Json startOnce(Map<String, ?> identity) throws InterruptedException {
    hasStartFailed = true;
    Map<String, Object> body = prepare(identity);
    body.put("once", true);
    long until = Clock.now() + VERSION_RETRY_MS;
    Response response = send(body);
    for (; response.reason().equals("version") && Clock.now() < until; response = send(body)) {
      Thread.sleep(Call.RETRY_MS);
    }
    hasStartFailed = !response.isOk();
    return response.orThrow();
  }

  /** Returns the body of the start. */
  private Map<String, Object> prepare(Map<String, ?> fields) {
    long overdueAfterMs = hold.request.overdueAfterMs;
    isMonitored = overdueAfterMs > 0 || fields.containsKey("schedule");
    id = Sessions.randomId();
    Map<String, Object> body = new HashMap<>(fields);
    body.putAll(Map.of("attemptId", id, "step", isStep, "lock", hold.request.firstLock()));
    if (overdueAfterMs > 0) {
      body.put("overdueAfterMs", overdueAfterMs);
    }
    if (isStep && isMonitored) {
      lease = new StepLease(session);
      lease.open().ifPresent(ref -> body.put("leaseRef", ref));
    }
    return body;
  }

  private Response send(Map<String, Object> body) {
    Response response = hold.post(":start-attempt", body, Reports.startJobMs(cluster.timeoutMs));
    isConfirmed = response.isOk();
    for (Json warning : response.body.list("warnings")) {
      // On this thread, because the process of a skipped job may exit at once.
      Threads.log(System.Logger.Level.WARNING, warning.string("message"), null);
    }
    return response;
  }

  /** Leaves the outcome for the release. A named holder's hold continues, so its outcome needs a request. */
  void end(Map<String, String> outcome, Throwable error) {
    Map<String, String> fields = new HashMap<>(outcome);
    if (hold.jobKey != null) {
      fields.put("jobKey", hold.jobKey);
    }
    if (error != null && hold.request.keepsError && isConfirmed) {
      fields.put("error", messageOf(error));
    }
    Reports.Delivery delivery = Reports.deliveryOf(fields.get("outcome"), hold.jobKey != null, isStep, isMonitored);
    if (delivery == Reports.Delivery.RELEASE) {
      hold.claim.outcome = fields;
      // If the work has closed the hold early, a second release carries the outcome.
      if (id != null && !hold.isValid() && hold.loss() == null) {
        cluster.awaitUninterruptibly(hold.claim.releaseRequest(), session.client.closing);
      }
    } else if (delivery == Reports.Delivery.REQUEST) {
      report(fields);
    }
    closeLease();
  }

  private void closeLease() {
    if (lease != null) {
      lease.close();
      lease = null;
    }
  }

  /** A monitored step that stays unreported is lost, so it retries while the hold is valid. */
  private void report(Map<String, String> fields) {
    if (id != null) {
      fields.put("attemptId", id);
    }
    while (true) {
      Request report = Request.post("/v1/claims/" + hold.claimId() + ":report", fields).session(session);
      int status = cluster.awaitUninterruptibly(report.timeout(Reports.REPORT_MS), session.client.closing).status;
      if (status > 0 && status < 500 || !isMonitored || !hold.isValid()) {
        return;
      }
      pauseBeforeRetry();
    }
  }

  static void pauseBeforeRetry() {
    long resumeNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(Call.RETRY_MS);
    Threads.waitUninterruptibly(resumeNanos, TimeUnit.NANOSECONDS::sleep);
  }

  private static String messageOf(Throwable error) {
    Throwable cause = error instanceof CompletionException && error.getCause() != null ? error.getCause() : error;
    String text;
    try {
      text = cause + "";
    } catch (RuntimeException | Error e) { // A broken getMessage must not prevent the report.
      text = cause.getClass().getName();
    }
    // The round trip replaces lone surrogates.
    return new String(text.substring(Math.max(0, text.length() - ERROR_LENGTH_MAX)).getBytes(UTF_8), UTF_8);
  }
}
