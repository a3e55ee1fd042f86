package com.example.holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;

/** Ties the report on some work to its start. Not for the loop. */
final class Attempt {
  private static final int ERROR_LENGTH_MAX = 2_048;

  /** The ID as a request's field, once the cluster has confirmed the start. */
  Map<String, String> ownFields = Map.of();
  /** The cluster has not accepted the schedule, so no work has run. */
  boolean hasStartFailed;

  private final Hold hold;
  private final Session session;
  private final Cluster cluster;
  private final boolean isStep;
  private boolean isMonitored;
  /** Null if nothing was announced, or the cluster is older than 0.6.0. */
  private String id;
  /** Null except for a monitored step, which is lost if this session ends. */
  private StepLease lease;

  Attempt(Hold hold) {
    this.hold = hold;
    session = hold.claim.session;
    cluster = session.cluster;
    isStep = session.client.named != null;
  }

  /**
   * Announces monitored work, or a named holder's job. The fields have a job's key or schedule. Throws only if the hold
   * is lost, or if a schedule gets no response.
   */
  Json start(Map<String, ?> fields) {
    boolean isScheduled = fields.containsKey("schedule");
    isMonitored = isScheduled || hold.request.overdueAfterMs > 0;
    if (!isMonitored && (fields.isEmpty() || !isStep)) {
      return Json.EMPTY;
    }
    Response response = cluster.nodes.hasNewNode || isScheduled
        ? announce(fields)
        : Response.unavailable("the cluster is older than 0.5.0", null);
    for (Json warning : response.body.list("warnings")) {
      // On this thread, because the process of a skipped job may exit at once.
      Threads.log(System.Logger.Level.WARNING, warning.string("message"), null);
    }
    if (!response.isOk() && isMonitored && !isScheduled) {
      cluster.threads.warn("The job \"" + hold.request + "\" runs unmonitored", response.error());
    }
    hasStartFailed = isScheduled && !response.isOk();
    return isScheduled ? response.orThrow() : response.body;
  }

  private Response announce(Map<String, ?> fields) {
    long overdueAfterMs = hold.request.overdueAfterMs;
    long timeoutMs = Reports.startJobMs(cluster.timeoutMs);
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
    Response response = hold.post(":start-attempt", body, timeoutMs);
    if (response.isOk()) {
      ownFields = Map.of("attemptId", id);
    }
    if (!response.hasCode("not-found") && !response.reason().equals("version")) {
      return response;
    }
    id = null;
    closeLease();
    String message = "A schedule requires nodes of 0.6.0 or later.";
    return overdueAfterMs > 0
        ? hold.post(":start-job", Map.of("overdueAfterMs", overdueAfterMs, "step", isStep), timeoutMs)
        : Response.failed(new HoldfastException("config-conflict", "version", message, null));
  }

  /** Leaves the outcome for the release. A named holder's hold continues, so its outcome needs a request. */
  void end(Map<String, String> outcome, Throwable error) {
    Map<String, String> fields = new HashMap<>(outcome);
    if (hold.jobKey != null) {
      fields.put("jobKey", hold.jobKey);
    }
    if (error != null && hold.request.keepsError && !ownFields.isEmpty()) {
      fields.put("error", messageOf(error));
    }
    Reports.Delivery delivery = Reports.deliveryOf(fields.get("outcome"), hold.jobKey != null, isStep, isMonitored);
    if (delivery == Reports.Delivery.RELEASE) {
      hold.claim.outcome = fields;
      // If the work has closed the hold early, a second release carries the outcome.
      if (id != null && !hold.isValid() && hold.loss() == null) {
        cluster.awaitUninterruptibly(hold.claim.releaseRequest(), session.client.closing);
      }
    } else if (delivery == Reports.Delivery.REQUEST && cluster.nodes.hasNewNode) {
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
      long resumeNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(Call.RETRY_MS);
      Threads.waitUninterruptibly(resumeNanos, TimeUnit.NANOSECONDS::sleep);
    }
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
