package com.example.holdfast;

import java.net.ProtocolException;
import java.util.function.Consumer;

/** Sends a request once, to one address. Its result updates the address table. Confined to the loop. */
final class Try {
  /** How long a node that hangs can delay a new client. With 2 s, the clients of a slow cluster keep each other out. */
  static final long OVERDUE_MS_MAX = 5_000;

  final Address address;
  final Request request;
  /** Open while the try is in flight. */
  final Scope scope;
  final long sent = Clock.now();
  /** With the leader, what the client knew last. */
  long term;
  String leader;

  private final Cluster cluster;
  private final Nodes nodes;
  private final Consumer<Response> then;
  private final long timeoutMs;
  private Exchange exchange;

  /** The callback gets a failure unless a node of this cluster has responded or a gateway has redirected. */
  Try(Cluster cluster, Address address, Request request, Scope parent, Consumer<Response> then) {
    this.cluster = cluster;
    this.address = address;
    this.request = request;
    this.then = then;
    nodes = cluster.nodes;
    scope = parent.child();
    term = nodes.table.term;
    leader = nodes.table.leader;
    timeoutMs = request.timeoutMs > 0 ? request.timeoutMs : cluster.timeoutMs;
  }

  /** May first wait for another try. A client with one caller then needs one connection, even if the node is slow. */
  Try start() {
    address.shortTries.removeIf(each -> !each.scope.isOpen());
    Try ahead = address.shortTries.size() == 1 ? address.shortTries.get(0) : null;
    if (request.heldMs == 0) {
      address.shortTries.add(this);
    }
    // Even a quiet cluster holds a keepalive until its next heartbeat.
    boolean mayShare = ahead != null
        && (request.isBackground() || (nodes.table.isQuiet ? ahead.request.isDiscovery : ahead.request.isBackground()));
    if (mayShare && address.state != Address.State.SILENT) {
      Scope waiting = scope.after(nodes.table.turnMs(timeoutMs), this::send);
      ahead.scope.child(() -> cluster.threads.execute(() -> waiting.finish(this::send)));
    } else {
      send();
    }
    return this;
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
    return isUnreached() || Clock.now() - sent > share * (request.heldMs + Math.min(timeoutMs / 2, OVERDUE_MS_MAX));
  }

  void abandon() {
    Response response = Response.silent(address.url);
    response.isAbandoned = true;
    scope.finish(() -> then.accept(record(response)));
  }

  /** The idle connections that have not worked since the try was sent may be dead too. */
  void recordSilence() {
    address.recordFailure(Address.State.SILENT, Clock.now(), Response.silent(address.url).error());
    cluster.transport.closeIdle(address.url, sent);
  }

  private void send() {
    String base = address.ignoresPrefix ? Nodes.withoutPrefix(address.url) : address.url;
    ClusterIdCheck.Identity identity = request.identity != null ? request.identity : cluster.idCheck.current;
    exchange = cluster.transport.send(base, request, identity.id, scope, response -> {
      boolean hasPrefix = !base.equals(Nodes.withoutPrefix(base));
      response.verdict = Verdict.of(response, cluster.idCheck.current.id, hasPrefix);
      if (response.verdict == Verdict.NO_ROUTE || hasPrefix && mayBeStrayPath(response)) {
        address.ignoresPrefix = true;
        send();
      } else {
        address.hasWorkingPrefix |= hasPrefix && !response.node.isEmpty();
        scope.finish(() -> then.accept(record(response)));
      }
    });
  }

  /** A gateway that routes only /v1/ responds itself to any other path. */
  private boolean mayBeStrayPath(Response response) {
    return response.verdict == Verdict.NOT_NODE && !address.hasWorkingPrefix
        && !Verdict.needsToken(response) && Verdict.isPermanent(response);
  }

  private Response record(Response response) {
    Response failed = response;
    if (response.isSilent) {
      recordSilence();
      return response;
    } else if (response.verdict == Verdict.NOT_NODE) {
      address.ignoresPrefix = false; // A gateway may have been reconfigured.
      String why = address.url + " responded with " + response.status + ", but is not a Holdfast node";
      failed = Response.unavailable(why, Verdict.isPermanent(response) ? new ProtocolException(why) : null);
    } else if (response.verdict == Verdict.OTHER_CLUSTER) {
      failed = Response.unavailable(address.url + " belongs to another cluster", null);
      failed.cluster = response.reportedCluster();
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
    address.isTrusted = true;
    address.node = response.node;
    response.url = address.url;
    nodes.hasNewNode |= !response.cluster.isEmpty();
    if (cluster.idCheck.current.id.isEmpty()) {
      cluster.idCheck.current.id = response.cluster;
    }
    if (response.verdict != Verdict.RETRYABLE) {
      nodes.respondedAt = Math.min(nodes.respondedAt, now);
    }
    if (request.heldMs == 0) {
      nodes.table.recordLatency(now - sent, isFinal, now);
    }
    if (response.reason().equals("connections") || request.isRenewal && Verdict.needsToken(response)) {
      address.recordFailure(Address.State.FAILED, now, null); // Another node may accept it.
    } else if (!isFinal || isView && !response.body.has("leader")) {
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
    if (response.isOk() && !request.isDiscovery) {
      cluster.discovery.maintain(this, response);
    }
  }
}
