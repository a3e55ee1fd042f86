package com.example.holdfast;

import java.util.HashMap;
import java.util.Map;

/** One run of a function under a hold: starts its monitored job, and reports its outcome. Not for the loop. */
final class WorkRun {
  Phase phase = Phase.WORKING;
  /** Set if the client has interrupted the job together with its {@link Term}. */
  LockLostException interruption;

  private final Hold hold;
  private final Cluster cluster;
  private final String key;

  /** {@code RECORDING} means that the work has succeeded under a valid hold. */
  enum Phase { WORKING, SKIPPED, RECORDING }

  /** The key is that of a run-once job, or null. */
  WorkRun(Hold hold, String key) {
    this.hold = hold;
    this.key = key;
    cluster = hold.claim.session.cluster;
  }

  /** The loss and the error may be null. */
  static Map<String, String> outcomeOf(Phase phase, LockLostException loss, Throwable error) {
    if (phase == Phase.SKIPPED) {
      return Map.of("outcome", "skipped");
    } else if (loss == null || phase == Phase.RECORDING && error == null) {
      return Map.of("outcome", error == null ? "succeeded" : "failed");
    } else if (phase == Phase.RECORDING || loss.termination == null) {
      return Map.of("outcome", "lost");
    }
    return Map.of("outcome", "terminated", "cause", loss.termination);
  }

  /** A leader that is stopped may throw anything. */
  static boolean hasTermFailed(boolean hasThrown, boolean isHeld, boolean isAskedToStop) {
    return hasThrown && isHeld && !isAskedToStop;
  }

  /** Throws only if the hold is lost. A job that cannot be monitored still runs. */
  void start() {
    if (hold.request.overdueAfterMs == 0) {
      return;
    }
    long timeoutMs = Reports.startJobMs(cluster.timeoutMs);
    Response response = cluster.nodes.hasNewNode
        ? hold.post(":start-job", Map.of("overdueAfterMs", hold.request.overdueAfterMs), timeoutMs)
        : Response.unavailable("the cluster is older than 0.5.0", null);
    if (!response.isOk()) {
      cluster.threads.warn("The job \"" + hold.request + "\" runs unmonitored", response.error());
    }
  }

  /** Leaves the outcome for the release. A named holder's hold continues, so its outcome needs a request. */
  void end(Throwable error) {
    hold.callOutcome = outcomeOf(phase, null, error).get("outcome");
    LockLostException loss = hold.loss();
    Map<String, String> fields = new HashMap<>(outcomeOf(phase, loss != null ? loss : interruption, error));
    if (key != null) {
      fields.put("jobKey", key);
    }
    Session session = hold.claim.session;
    Reports.Delivery delivery = Reports.deliveryOf(
        fields.get("outcome"), key != null, session.client.named != null, hold.request.overdueAfterMs > 0);
    if (delivery == Reports.Delivery.RELEASE) {
      hold.claim.outcome = fields;
    } else if (delivery == Reports.Delivery.REQUEST && cluster.nodes.hasNewNode) {
      Request report = Request.post("/v1/claims/" + hold.claimId() + ":report", fields);
      cluster.awaitUninterruptibly(report.session(session).timeout(Reports.REPORT_MS), session.client.closing);
    }
  }
}
