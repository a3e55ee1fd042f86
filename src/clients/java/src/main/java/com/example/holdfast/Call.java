package com.example.holdfast;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;

/**
 * Retries one request, unchanged, until a response is final or its timeout has passed. Follows redirects, and tries
 * another node after a failure. Confined to the loop.
 */
final class Call {
  static final long RETRY_MS = 200;
  static final int REDIRECTS_MAX = 5;

  final Request request;
  final Scope scope;

  private final Cluster cluster;
  private final Nodes nodes;
  private final Consumer<Response> then;
  private final long begun = Clock.now();
  private final long timeoutMs;
  private final Set<String> tried = new HashSet<>();
  /** Endpoints that will always fail in the same way. */
  private final Set<String> permanentlyFailed = new HashSet<>();
  /** The node of the attempt in flight, or null. */
  private String pendingAt;
  private String redirect;
  private int redirects;
  private int pauses;
  private long firstPauseAt;
  private HoldfastException failure;
  private boolean isRetried;
  /** Some endpoint has done more than refuse the connection. */
  private boolean hasListener;

  Call(Cluster cluster, Request request, Scope parent, Consumer<Response> then) {
    this.cluster = cluster;
    this.request = request;
    this.then = then;
    nodes = cluster.nodes;
    scope = parent.child();
    timeoutMs = request.timeoutMs > 0 ? request.timeoutMs : cluster.timeoutMs;
  }

  void start() {
    scope.after(timeoutMs + request.heldMs, this::handleTimeout);
    if (request.operation != null && nodes.leader != null) {
      cluster.queue.addBatchable(this);
    } else {
      enqueue();
    }
  }

  /** Sends the next attempt, and calls {@code done} when it has ended in any way. */
  void attempt(Runnable done) {
    if (isObsolete()) {
      done.run();
      scope.after(0, () -> finish(ClusterIdCheck.replaced()));
      return;
    }
    String origin = redirect != null ? redirect : nodes.leader != null ? nodes.leader : nextCandidate();
    redirect = null;
    pendingAt = origin;
    Scope attempt = scope.child(done);
    cluster.failover.send(origin, request, attempt, response -> attempt.finish(() -> handle(origin, response)));
  }

  /** Returns true if the request belongs to a session of a cluster that has been replaced. */
  boolean isObsolete() {
    return request.identity != null && !request.identity.scope.isOpen();
  }

  /** Sends the request on its own, after a batch that did not decide it. */
  void retryAlone() {
    isRetried = true;
    enqueue();
  }

  void handle(String origin, Response response) {
    pendingAt = null;
    isRetried |= response.isRetried;
    if (response.reason().equals("version") && Clock.now() - begun < Math.min(timeoutMs - RETRY_MS, 5_000)) {
      scope.after(RETRY_MS, this::enqueue); // A new cluster rejects newer fields until all members have reported.
    } else if (response.verdict == Verdict.FINAL) {
      nodes.hasResponded = true;
      cluster.routes.probeUnusable(Routes.CURRENT_MS);
      if (!request.isDirect) { // A follower that has proxied the request must not displace the leader.
        nodes.recordLeader(response.wasPassedOn && nodes.leader != null ? nodes.leader : origin, response.term);
      }
      if (request.isQueued()) {
        cluster.queue.servedAt = Clock.now();
      }
      response.isRetried = isRetried;
      finish(response);
    } else if (response.verdict == Verdict.REDIRECT && redirects < REDIRECTS_MAX) {
      follow(origin, response);
    } else {
      handleFailure(origin, response);
    }
  }

  private void enqueue() {
    if (request.isQueued()) {
      cluster.queue.add(this);
    } else {
      attempt(() -> {});
    }
  }

  private String nextCandidate() {
    List<String> candidates = cluster.routes.candidates();
    if (tried.containsAll(candidates)) {
      tried.clear();
    }
    candidates.removeAll(tried);
    tried.add(candidates.get(0));
    return candidates.get(0);
  }

  private void follow(String origin, Response response) {
    redirects++;
    nodes.hasResponded = true;
    hasListener = true;
    String target = Nodes.originOf(response.location);
    if (target == null || Nodes.isTls(origin) && !Nodes.isTls(target)) {
      Response invalid = Response.unavailable(origin + " redirects to an invalid address, or to one without TLS", null);
      if (response.wasPassedOn && response.cluster.isEmpty()) { // Nodes before 0.5.0 do not proxy every route.
        finish(invalid);
      } else {
        detour(origin, response, null, invalid.error());
      }
      return;
    }
    cluster.routes.reach(target, scope, unusable -> {
      if (unusable != null) {
        detour(origin, response, target, unusable);
        return;
      }
      redirect = target;
      nodes.recordLeader(target, response.term);
      enqueue();
    });
  }

  /** Asks the node that redirected to proxy the request, unless it has just declined. */
  private void detour(String origin, Response response, String target, HoldfastException unusable) {
    cluster.routes.startDetour(target, response.term);
    if (response.wasPassedOn) {
      handleFailure(origin, Response.failed(unusable));
      return;
    }
    redirect = origin;
    nodes.recordLeader(origin, response.term);
    enqueue();
  }

  private void handleFailure(String origin, Response response) {
    nodes.recordFailure(origin);
    cluster.routes.probeUnusable(RETRY_MS);
    isRetried = true;
    redirects = 0;
    boolean isPermanent;
    if (response.verdict == Verdict.NO_RESPONSE) {
      failure = response.error();
      isPermanent = Transport.isPermanent(failure);
    } else {
      String detail = response.code().isEmpty() ? "status " + response.status : response.body.string("detail");
      failure = new UnavailableException(origin + ": " + detail, null);
      isPermanent = Verdict.isPermanent(response);
    }
    if (!Transport.isRefused(failure)) {
      hasListener = true;
      cluster.lastFailure = failure;
      cluster.lastFailureAt = Clock.now();
    }
    if (isPermanent) {
      permanentlyFailed.add(origin);
    }
    if (isFutile()) {
      giveUp();
      return;
    }
    if (pauses == 0) {
      firstPauseAt = Clock.now();
    }
    long requestedMs = Backoff.requestedMs(response, Clock.now() - firstPauseAt);
    scope.after(Backoff.pauseMs(pauses++, Backoff.ceilingMs(Clock.now() - begun), requestedMs), this::enqueue);
  }

  /**
   * Detects a misconfiguration before any node has responded: all endpoints fail permanently, or nothing has listened
   * for two seconds and the application has set no timeout.
   */
  private boolean isFutile() {
    boolean isAbsent =
        Backoff.mayFailFast(nodes.hasResponded, cluster.hasOwnTimeout, hasListener) && Clock.now() - begun > 2_000;
    return isAbsent || (!nodes.hasResponded && permanentlyFailed.containsAll(nodes.known));
  }

  private void handleTimeout() {
    // Time in the queue counts only while no other request completes.
    long leftMs = cluster.queue.servedAt + timeoutMs - Clock.now();
    if (request.isQueued() && request.timeoutMs == 0 && failure == null && leftMs > 0) {
      scope.after(leftMs, this::handleTimeout);
      return;
    }
    if (pendingAt != null) {
      cluster.routes.markSilent(pendingAt);
    }
    giveUp();
  }

  private void giveUp() {
    String why = pendingAt != null ? Response.silent(pendingAt).error().getMessage() : "no node responded in time";
    if (failure != null) {
      String advice = "; start a cluster with `holdfast dev`, or list its nodes in HOLDFAST_ENDPOINTS";
      why = failure.getMessage() + (hasListener || !Endpoints.DEV.containsAll(cluster.nodes.given) ? "" : advice);
    }
    Throwable cause = failure == null ? null : failure.getCause();
    finish(Response.unavailable("The Holdfast cluster is unavailable: " + why, cause));
  }

  private void finish(Response response) {
    scope.finish(() -> then.accept(response));
  }
}
