package com.example.holdfast;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;

/**
 * The send loop. Retries one request, unchanged, until a response is final or its timeout has passed. Follows
 * redirects, and tries another node after a failure. After a resend, the first final response counts, so a resend never
 * makes a slow request slower. Confined to the loop.
 */
class Call {
  static final long RETRY_MS = 200;
  static final int REDIRECTS_MAX = 5;
  /** Replaces the default timeout at the default endpoints, until something has listened there. */
  private static final long ABSENT_TIMEOUT_MS = 2_000;

  final Request request;
  final Scope scope;
  /** The addresses of its tries, the latest last. The hedges of a keepalive share the list. */
  List<Address> tried = new ArrayList<>();
  /** Null before the first. */
  Try latest;
  int pauses;

  private final Cluster cluster;
  private final Nodes nodes;
  private final Consumer<Response> then;
  private final long begun = Clock.now();
  private final long timeoutMs;
  /** Endpoints that will always fail in the same way. */
  private final Set<String> permanentlyFailed = new HashSet<>();
  /** Endpoints where nothing listens. */
  private final Set<String> down = new HashSet<>();
  /** Its tries that may be in flight, including a batch. */
  private final List<Try> open = new ArrayList<>();
  /** The address for the next try, or null if the table chooses it. */
  private Address target;
  private int redirects;
  private long firstPauseAt;
  private HoldfastException failure;
  /** The result if no other node reports a leader in time, or null. */
  private Response leaderless;
  private boolean isRetried;
  /** Some endpoint has done more than refuse the connection. */
  private boolean hasListener;
  private boolean isLastTry;
  /** The last failure was that of a busy node, and the caller is willing to wait. */
  private boolean isBackingOff;

  Call(Cluster cluster, Request request, Scope parent, Consumer<Response> then) {
    this.cluster = cluster;
    this.request = request;
    this.then = then;
    nodes = cluster.nodes;
    scope = parent.child();
    timeoutMs = request.timeoutMs > 0 ? request.timeoutMs : cluster.timeoutMs;
  }

  void start() {
    Places.Place place = request.submission == null ? null : request.submission.place;
    scope.after(timeoutMs + request.heldMs - (place == null ? 0 : place.stalledMs), this::handleTimeout);
    if (request.operation != null) {
      cluster.dispatcher.addBatchable(this);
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
    Address address = target != null ? target : pick(List.of());
    target = null;
    Scope attempt = scope.child(done);
    latest = new Try(cluster, address, request, attempt, response -> attempt.finish(() -> handle(address, response)));
    if (isRetried && request.heldMs > 0 && request.path.startsWith("/v1/claims/")) {
      latest.term = 0; // The node may already proxy to a new leader, where abandoning the poll would cancel the claim.
    }
    recordTry(latest);
    latest.start();
    if (!request.isRenewal) {
      cluster.failover.watch(latest.resendable(this::mayResend, response -> handleLate(address, response)));
    }
  }

  boolean isPending() {
    return latest != null && latest.awaited.isOpen();
  }

  void recordTry(Try attempt) {
    tried.remove(attempt.address);
    tried.add(attempt.address);
    open.removeIf(each -> !each.scope.isOpen());
    open.add(attempt);
    if (request.submission != null) {
      request.submission.recordSent();
    }
  }

  /** Makes the try in flight the last one. Returns false if there is none. */
  boolean stopRetrying() {
    isLastTry = true;
    return open.stream().anyMatch(each -> each.awaited.isOpen());
  }

  boolean mayResend() {
    open.removeIf(each -> !each.scope.isOpen());
    return open.size() < Resends.OPEN_TRIES_MAX && Resends.mayResend(request);
  }

  /** Returns true if the request belongs to a session of a cluster that has been replaced. */
  boolean isObsolete() {
    return request.identity != null && !request.identity.scope.isOpen();
  }

  /** Sends the request on its own, after a batch that did not decide it. */
  void retryAlone() {
    isRetried = true;
    if (isLastTry) {
      giveUp();
    } else {
      enqueue();
    }
  }

  void handle(Address address, Response response) {
    isRetried |= response.isRetried;
    if (request.submission != null && response.isRetried) {
      request.submission.recordSent();
    }
    if (request.submission != null && response.hasCode("overloaded")) {
      request.submission.recordOverloaded();
    }
    if (isLastTry && response.verdict != Verdict.FINAL) {
      giveUp();
    } else if (lacksLeader(response)) {
      seekLeader(address, response);
    } else if (response.verdict == Verdict.FINAL) {
      if (request.isQueued()) {
        cluster.dispatcher.servedAt = Clock.now();
      }
      response.isRetried = isRetried;
      finish(response);
    } else if (response.verdict == Verdict.REDIRECT) {
      follow(address.url, response);
    } else {
      boolean isBusy = response.reason().equals("requests");
      isBackingOff = isBusy && request.submission != null && request.submission.mayWait;
      long since = isBackingOff ? Math.max(begun, cluster.dispatcher.servedAt) : begun;
      if (isBusy && Clock.now() - since < timeoutMs / 4 * 3) {
        target = address; // A handshake would only add to the overload.
      }
      handleFailure(address.url, response);
    }
  }

  /** Takes the result of a try that was left. Unless it ends the request, the latest try decides what follows. */
  void handleLate(Address address, Response response) {
    boolean isDecisive = response.verdict == Verdict.FINAL && !Verdict.needsToken(response) && !lacksLeader(response);
    if (isDecisive && scope.isOpen()) {
      if (isPending()) {
        latest.leave();
      }
      handle(address, response);
    }
  }

  Address pick(List<Address> pending) {
    Address address = nodes.table.pick(request.isRenewal, tried, pending);
    if (tried.contains(address)) { // No candidate has served the request.
      List<Address> candidates = nodes.table.candidates(request.isRenewal);
      cluster.discovery.connect(true, each -> !candidates.contains(each));
    }
    return address;
  }

  long pauseMsAfter(Response response, boolean hasUntried) {
    if (response.isAbandoned) {
      tried.clear();
      return 0;
    } else if (!response.wasReceived() && (hasUntried || nodes.table.candidates(false).get(0).isOpen())) {
      return 0;
    }
    if (pauses == 0) {
      firstPauseAt = Clock.now();
    }
    long requestedMs = Backoff.requestedMs(response, Clock.now() - firstPauseAt);
    return Backoff.pauseMs(pauses, Backoff.ceilingMs(Clock.now() - begun), requestedMs);
  }

  private void enqueue() {
    if (request.isQueued()) {
      cluster.dispatcher.add(this);
    } else {
      attempt(() -> {});
    }
  }

  private boolean lacksLeader(Response response) {
    return request.needsLeader && response.isOk() && response.body.string("leader").isEmpty();
  }

  /** Continues at an address that may lead to a node which the request has not tried. */
  private void seekLeader(Address address, Response view) {
    leaderless = view;
    List<Address> untried = nodes.table.ranked(each -> each.state != Address.State.SILENT && !tried.contains(each));
    if (view.hasRotated || !untried.isEmpty()) {
      target = view.hasRotated ? address : untried.get(0);
      enqueue();
    } else {
      finish(view);
    }
  }

  private void follow(String origin, Response redirect) {
    String url = Nodes.originOf(redirect.location);
    String why = "an invalid address, or to one without TLS";
    if (url != null && (Nodes.isTls(url) || !Nodes.isTls(origin))) {
      Address address = nodes.table.at(url);
      if (!address.isTrusted) {
        cluster.discovery.connect(true, each -> each == address);
      } else if (!(address.hasFailed() && tried.contains(address)) && ++redirects <= REDIRECTS_MAX) {
        target = address;
        enqueue();
        return;
      }
      why = url + (address.failure == null ? "" : ": " + address.failure.getMessage());
    }
    Response failed = Response.unavailable(origin + " redirects to " + why, null);
    failed.isForeign = true;
    handleFailure(origin, failed);
  }

  private void handleFailure(String origin, Response response) {
    isRetried = true;
    redirects = 0;
    boolean isPermanent;
    if (response.verdict == Verdict.NO_RESPONSE) {
      isPermanent = Transport.isPermanent(response.error());
      // A node that is down explains less than one without TLS.
      failure = Transport.isRefused(response.error()) && Transport.isPlaintext(failure) ? failure : response.error();
    } else {
      String detail = response.code().isEmpty() ? "status " + response.status : response.body.string("detail");
      failure = new UnavailableException(origin + ": " + detail, null);
      isPermanent = Verdict.isPermanent(response);
    }
    if (response.verdict == Verdict.NO_RESPONSE && Transport.isRefused(response.error())) {
      down.add(origin);
    } else {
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
    long pauseMs = pauseMsAfter(response, !tried.containsAll(nodes.table.candidates(request.isRenewal)));
    pauses += pauseMs > 0 ? 1 : 0;
    // The node may only be slow, and a request for each operation of a batch would then add to the load.
    boolean isBatchable = (response.isAbandoned || response.hasCode("overloaded")) && request.operation != null;
    scope.after(pauseMs, isBatchable ? () -> cluster.dispatcher.addBatchable(this) : this::enqueue);
  }

  /**
   * Detects a misconfiguration before any node has responded: all endpoints fail permanently, or no local cluster
   * runs. If the only nodes that listen lack TLS, the others are not awaited.
   */
  private boolean isFutile() {
    boolean isAbsent = cluster.failsFast && !hasListener && Clock.now() - begun > ABSENT_TIMEOUT_MS;
    return !nodes.hasResponded() && (isAbsent || nodes.given.stream()
        .allMatch(url -> permanentlyFailed.contains(url) || down.contains(url) && Transport.isPlaintext(failure)));
  }

  private void handleTimeout() {
    // Time in the queue, or in a back-off, counts only while no other request completes.
    long leftMs = cluster.dispatcher.servedAt + timeoutMs - Clock.now();
    if (request.isQueued() && request.timeoutMs == 0 && (failure == null || isBackingOff) && leftMs > 0) {
      scope.after(leftMs, this::handleTimeout);
      return;
    }
    if (isPending()) {
      latest.recordSilence();
    }
    giveUp();
  }

  private void giveUp() {
    if (leaderless != null) {
      finish(leaderless);
      return;
    }
    String why = isPending() ? Response.silent(latest.address.url).error().getMessage() : "no node responded in time";
    if (failure != null) {
      String advice = "; start a cluster with `holdfast dev`, or list its nodes in HOLDFAST_ENDPOINTS";
      why = failure.getMessage() + (hasListener || !Nodes.areDevEndpoints(nodes.given) ? "" : advice);
    }
    Throwable cause = failure == null ? null : failure.getCause();
    finish(Response.unavailable("The Holdfast cluster is unavailable: " + why, cause));
  }

  private void finish(Response response) {
    scope.finish(() -> then.accept(response));
  }
}
