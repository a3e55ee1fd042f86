package com.example.holdfast;

import java.net.ProtocolException;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/** Sends a request once, to one address. Its result updates the address table. Confined to the loop. */
final class Try {
  /** How long a node that hangs can delay a new client. With 2 s, the clients of a slow cluster keep each other out. */
  static final long OVERDUE_MS_MAX = 5_000;

  final Address address;
  final Request request;
  /** Open while the try is in flight. */
  final Scope scope;
  /** Open while its request waits for it. A try that is left stays in flight for longer. */
  final Scope awaited;
  final long sent = Clock.now();
  /** It is a call's short try in a cluster that was quiet, and so overdue much sooner. */
  final boolean isEager;
  /** With the leader, what the client knew last. */
  long term;
  String leader;

  private final Cluster cluster;
  private final Nodes nodes;
  private final Consumer<Response> then;
  private final long timeoutMs;
  private final String expectedNode;
  private BooleanSupplier mayResend = () -> false;
  private Consumer<Response> whenLate;
  private boolean isLeft;
  private Exchange exchange;

  /** The callback gets a failure unless a node of this cluster has responded or a gateway has redirected. */
  Try(Cluster cluster, Address address, Request request, Scope parent, Consumer<Response> then) {
    this.cluster = cluster;
    this.address = address;
    this.request = request;
    this.then = then;
    nodes = cluster.nodes;
    scope = parent.child();
    awaited = scope.child();
    isEager = nodes.table.wasQuiet && request.heldMs == 0 && !request.isBackground();
    expectedNode = address.node;
    term = nodes.table.term;
    leader = nodes.table.leader;
    timeoutMs = request.timeoutMs > 0 ? request.timeoutMs : cluster.timeoutMs;
  }

  /** Lets the request move on while the condition holds. The callback then gets this try's result. */
  Try resendable(BooleanSupplier condition, Consumer<Response> late) {
    mayResend = condition;
    whenLate = late;
    return this;
  }

  /** May first wait for another try. A client with one caller then needs one connection, even if the node is slow. */
  Try start() {
    address.shortTries.removeIf(each -> !each.awaited.isOpen());
    Try ahead = address.shortTries.size() == 1 ? address.shortTries.get(0) : null;
    if (request.heldMs == 0) {
      address.shortTries.add(this);
    }
    // Even a quiet cluster holds a keepalive until its next heartbeat.
    boolean mayShare = ahead != null
        && (request.isBackground() || (nodes.table.isQuiet ? ahead.request.isDiscovery : ahead.request.isBackground()));
    if (mayShare && address.state != Address.State.SILENT) {
      Scope waiting = scope.after(nodes.table.turnMs(timeoutMs), this::send);
      ahead.awaited.child(() -> cluster.threads.execute(() -> waiting.finish(this::send)));
    } else {
      send();
    }
    return this;
  }

  /** Prefers what was known when the try began, because a shared address may lead to another node by now. */
  String node() {
    return expectedNode.isEmpty() ? address.node : expectedNode;
  }

  /** Returns true if the address's first TCP connection is slow to open. */
  boolean isUnreached() {
    return !address.isOpen() && exchange != null && exchange.connectingMs() >= AddressTable.SLOW_MS;
  }

  boolean isOverdue() {
    return hasUsed(1);
  }

  /** Returns true if this share of the time until it is overdue has passed. */
  boolean hasUsed(double share) {
    long limitMs = Math.min(timeoutMs / 2, isEager ? Resends.RESEND_AFTER_MS : OVERDUE_MS_MAX);
    return isUnreached() || Clock.now() - sent > share * (request.heldMs + limitMs);
  }

  void abandon() {
    finish(abandoned());
  }

  /** Lets the request continue with its next try while this one stays open, if it may be resent. */
  void maybeResend() {
    if (!awaited.isOpen() || !mayResend.getAsBoolean()) {
      return;
    }
    Response response = abandoned();
    if (address.isShared) {
      recordSilence();
    } else {
      address.recordFailure(Address.State.SILENT, Clock.now(), response.error());
    }
    leave();
    then.accept(response);
  }

  /** Keeps the try open until its own timeout or the client's end, because canceling it would close a connection. */
  void leave() {
    isLeft = true;
    scope.moveTo(cluster.background);
    awaited.close();
    if (exchange == null || !exchange.leave()) {
      scope.close();
    }
  }

  /** The idle connections that have not worked since the try was sent may be dead too. */
  void recordSilence() {
    address.recordFailure(Address.State.SILENT, Clock.now(), Response.silent(address.url).error());
    avoidConnections(sent);
  }

  /** Closes the connections that have been idle since that time, and makes new ones prefer another IP address. */
  private void avoidConnections(long idleSince) {
    if (exchange != null) {
      exchange.demote();
    }
    cluster.transport.closeIdle(address.url, idleSince);
  }

  private Response abandoned() {
    Response response = Response.silent(address.url);
    response.isAbandoned = true;
    return response;
  }

  private void send() {
    ClusterIdCheck.Identity identity = request.identity != null ? request.identity : cluster.idCheck.current;
    exchange = cluster.transport.send(address.url, request, identity.id, scope, response -> {
      response.verdict = Verdict.of(response, cluster.idCheck.current.id, hasPrefix());
      finish(response);
    });
  }

  private void finish(Response response) {
    response.sentAt = sent;
    scope.finish(() -> (isLeft ? whenLate : then).accept(record(response)));
  }

  private boolean hasPrefix() {
    return !address.url.equals(Nodes.withoutPrefix(address.url));
  }

  private Response record(Response response) {
    Response failed = response;
    if (isLeft && address.isShared && response.verdict == Verdict.NO_RESPONSE) {
      exchange.demote(); // The address may lead to a healthy node by now.
      return response;
    } else if (response.isSilent) {
      recordSilence();
      return response;
    } else if (response.verdict == Verdict.NOT_NODE) {
      String cause = hasPrefix() && (response.status == 404 || response.status == 405)
          ? "so its path is probably wrong: remove the path, unless a gateway requires one"
          : "but is not a Holdfast node";
      String why = address.url + " responded with " + response.status + ", " + cause;
      failed = Response.unavailable(why, Verdict.isPermanent(response) ? new ProtocolException(why) : null);
    } else if (response.verdict == Verdict.OTHER_CLUSTER) {
      failed = Response.unavailable(address.url + " belongs to another cluster", null);
      failed.cluster = response.cluster;
      address.isTrusted = nodes.given.contains(address.url);
    } else if (response.verdict != Verdict.NO_RESPONSE) {
      recordResponse(response);
      return response;
    }
    address.recordFailure(Address.State.FAILED, Clock.now(), failed.error());
    failed.isForeign = response.status != 0;
    // A proxy without a live node would get a handshake for every retry.
    if (response.verdict != Verdict.NOT_NODE || Verdict.isPermanent(response)) {
      cluster.transport.closeIdle(address.url, Long.MAX_VALUE);
    }
    if (response.verdict == Verdict.OTHER_CLUSTER && address.isTrusted) {
      cluster.idCheck.maybeSurvey();
    }
    return failed;
  }

  private void recordResponse(Response response) {
    long now = Clock.now();
    boolean isFinal = response.verdict == Verdict.FINAL;
    boolean isView = response.body.has("members");
    boolean isLeaderlessView = isView && !response.body.has("leader");
    address.isTrusted = true;
    address.node = response.node;
    response.url = address.url;
    if (cluster.idCheck.current.id.isEmpty()) {
      cluster.idCheck.current.id = response.cluster;
    }
    if (response.verdict != Verdict.RETRYABLE) {
      nodes.respondedAt = Math.min(nodes.respondedAt, now);
    }
    if (request.heldMs == 0) {
      nodes.table.recordLatency(now - sent, isFinal, now);
      // A prompt query is no sign of a quiet cluster, because the client's whole fleet may be starting.
      if ((isFinal || response.hasCode("overloaded")) && (nodes.table.wasQuiet || !request.isDiscovery)) {
        nodes.table.recordLoad(isFinal, request.isBackground(), response.term > term, now);
      }
    }
    if (response.reason().equals("connections") || request.isRenewal && Verdict.needsToken(response)) {
      address.recordFailure(Address.State.FAILED, now, null); // Another node may accept it.
    } else if (!isFinal || isLeaderlessView) {
      address.recordFailure(Address.State.REJECTING, now, null);
    } else if (!response.isOk()) { // A follower rejects some requests itself, even without a leader.
      nodes.table.recordSuccess(address, address.term, "");
    } else {
      boolean isLeader = !request.method.equals("GET") && !response.isProxied;
      nodes.table.recordSuccess(address, response.term, isLeader ? response.node : response.body.string("leader"));
    }
    if (isView) {
      nodes.adoptMembers(response.body);
    }
    boolean lacksLeader = isLeaderlessView || response.verdict == Verdict.REDIRECT
        || response.hasCode("no-leader", "indeterminate");
    response.hasRotated = lacksLeader && address.mayRotate(now);
    if (response.hasRotated) {
      avoidConnections(Long.MAX_VALUE);
    }
    if (response.isOk() && !request.isDiscovery) {
      cluster.discovery.maintain(this, response);
    }
  }
}
