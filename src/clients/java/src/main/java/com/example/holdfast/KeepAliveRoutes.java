package com.example.holdfast;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.function.Consumer;

/**
 * Sends single tries of a client's keepalives, and keeps its rotation and connections in step with their results. Any
 * node proxies a keepalive, so none of this depends on finding the leader. Confined to the loop.
 */
final class KeepAliveRoutes {
  /** The time that a try may take if nothing waits for it. Canceling it sooner would close its connection. */
  static final long BACKGROUND_MS = 5_000;

  private final Cluster cluster;
  private final Nodes nodes;
  private final Rotation rotation = new Rotation();
  /** Spreads the clients over the nodes. */
  private final long orderSeed = new Random().nextLong();
  /** Where other requests last went, or null. */
  private String followed;
  /** The same, or the target of a later redirect. */
  private String preferred;
  /** The follower that other requests start at until the new leader is known, or null. */
  private String standIn;
  /** Open while an extra keepalive is in flight. */
  private Scope growing;

  KeepAliveRoutes(Cluster cluster) {
    this.cluster = cluster;
    nodes = cluster.nodes;
  }

  /** Leaves out the addresses that have never been reachable, as behind a load balancer. */
  List<String> candidates() {
    List<String> usable = cluster.routes.candidates();
    List<String> candidates = known();
    candidates.removeIf(each -> !usable.contains(each) && !cluster.routes.hasResponded(each));
    return candidates;
  }

  String pick(List<String> started, List<String> pending) {
    if (nodes.leader != null && !nodes.leader.equals(followed)) {
      followed = nodes.leader;
      preferred = followed;
      if (rotation.size == 1) { // Without rotation, keepalives follow the other requests and share their connection.
        List<String> dropped = rotation.retain(List.of());
        dropped.remove(followed);
        dropped.forEach(cluster.transport::closeKeepAlives);
      }
    }
    rotation.retain(known()).forEach(cluster.transport::closeKeepAlives);
    return rotation.pick(candidates(), started, pending);
  }

  void send(String address, Request request, Scope scope, Consumer<Response> then) {
    cluster.routes.send(address, request, scope, response -> {
      if (response.isOk()) {
        recordRenewal(address, response);
      } else if (!response.isSessionOver()) { // The end of one session says nothing about the node.
        boolean isRetryable = response.wasReceived() && response.verdict != Verdict.FINAL;
        Rotation.State state = isRetryable ? Rotation.State.RESPONDED : Rotation.State.FAILED;
        rotation.recordFailure(address, state, Clock.now());
      }
      String target = response.verdict == Verdict.REDIRECT ? Nodes.originOf(response.location) : null;
      if (target != null && (Nodes.isTls(target) || !Nodes.isTls(address))) {
        preferred = target; // The node cannot proxy, and the leader may not have been discovered yet.
        probeOthers(Call.RETRY_MS);
      }
      then.accept(response);
    });
  }

  /** Avoids an address whose response is overdue, until it arrives. */
  void recordOverdue(String address, long sent) {
    rotation.recordFailure(address, Rotation.State.FAILED, Clock.now());
    cluster.transport.closeIdle(address, connection -> connection.idleSince <= sent);
  }

  /** Probes the addresses that are not candidates, if their last failure is older than the given age. */
  void probeOthers(long ageMs) {
    List<String> others = known();
    others.removeAll(candidates());
    others.forEach(each -> cluster.routes.maybeProbe(each, ageMs));
  }

  /** Repeats a successful keepalive at one more node, so that no lease has to wait for that handshake. */
  void maybeGrow(Request request, Scope session) {
    probeOthers(Routes.CURRENT_MS);
    long now = Clock.now();
    String address = growing != null && growing.isOpen() ? null : rotation.grow(candidates(), now);
    if (address != null) {
      Scope scope = session.child();
      growing = scope;
      scope.after(BACKGROUND_MS, () -> scope.finish(() -> recordOverdue(address, now)));
      send(address, request, scope, response -> scope.close());
    }
  }

  private void recordRenewal(String address, Response response) {
    rotation.recordRenewal(address, response.node, response.body.number("keepAliveNodes"))
        .forEach(cluster.transport::closeKeepAlives);
    cluster.transport.reservesKeepAlives = rotation.size > 1;
    maybeReplaceLeader(address, response);
  }

  /** Spares an idle client's next request the search for a new leader. The old one may be silent. */
  private void maybeReplaceLeader(String address, Response renewal) {
    boolean isUnknown = nodes.leader == null || nodes.leader.equals(standIn);
    if (renewal.term > nodes.term || renewal.term == nodes.term && isUnknown && !renewal.isProxied) {
      nodes.recordLeader(address, renewal.term);
      standIn = renewal.isProxied ? address : null;
    }
  }

  private List<String> known() {
    List<String> known = new ArrayList<>(nodes.known);
    Collections.shuffle(known, new Random(orderSeed));
    if (preferred != null) {
      known.remove(preferred);
      known.add(0, preferred);
    }
    return known;
  }
}
