package com.example.holdfast;

import java.net.ProtocolException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

/**
 * Tracks which addresses work. Packets to a node's advertised address may be dropped silently, as behind a load
 * balancer. So no request goes to such an address before it has responded to a probe, and an address that has failed is
 * probed in the background while requests use the others. Confined to the loop.
 */
final class Routes {
  /** How long a response or a failure counts as current. */
  static final long CURRENT_MS = 10_000;

  /** How long a redirected request waits for its target. The probe continues: the network may only be slow. */
  private static final long WAIT_MS = 1_000;
  private static final long NEVER = Long.MIN_VALUE / 2;

  private final Cluster cluster;
  private final Nodes nodes;
  private final Map<String, Route> routes = new HashMap<>();
  /** Followers must proxy all requests, because the client cannot use the address of this term's leader. */
  private boolean hasDetour;
  private long detourTerm;
  /** Null if the client may not even probe it. */
  private String detourTarget;

  private static final class Route {
    /** A node or gateway has shown that it has no route under the address's path. */
    boolean ignoresPrefix;
    /** A node has served a request under that path. */
    boolean hasWorkingPrefix;
    long respondedAt = NEVER;
    /** Null if a node of this cluster has responded since. */
    HoldfastException failure;
    long failedAt = NEVER;
    /** The failure was a timeout, so another attempt would be expensive. */
    boolean isSilent;
    /** Open while a probe is in flight. */
    Scope probe;
    long probedAt;

    boolean isCurrent() {
      return failure == null && Clock.now() - respondedAt < CURRENT_MS;
    }

    int rank() {
      return failure == null ? 0 : isSilent ? 2 : 1;
    }
  }

  Routes(Cluster cluster) {
    this.cluster = cluster;
    nodes = cluster.nodes;
  }

  /**
   * Sends the request to one address, classifies the response, and records what it shows about the address. Calls back
   * with a failure unless a node of this cluster has responded or a gateway has redirected.
   */
  void send(String address, Request request, Scope scope, Consumer<Response> then) {
    String base = routeTo(address).ignoresPrefix ? Nodes.withoutPrefix(address) : address;
    ClusterIdCheck.Identity identity = request.identity != null ? request.identity : cluster.idCheck.current;
    boolean passOn = request.isRenewal || hasDetour;
    cluster.transport.send(base, request, passOn, identity.id, scope, response -> {
      boolean hasPrefix = !base.equals(Nodes.withoutPrefix(base));
      response.verdict = Verdict.of(response, cluster.idCheck.current.id, hasPrefix);
      response.wasPassedOn = passOn;
      if (response.verdict == Verdict.NO_ROUTE || hasPrefix && mayBeStrayPath(address, response)) {
        routeTo(address).ignoresPrefix = true;
        send(address, request, scope, then);
      } else {
        routeTo(address).hasWorkingPrefix |= hasPrefix && !response.node.isEmpty();
        then.accept(record(address, response));
      }
    });
  }

  /** A gateway that routes only /v1/ responds itself to any other path. */
  private boolean mayBeStrayPath(String address, Response response) {
    return response.verdict == Verdict.NOT_NODE && !routeTo(address).hasWorkingPrefix
        && !Verdict.needsToken(response) && Verdict.isPermanent(response);
  }

  /** Calls back with null if a redirect to the target should be followed, and otherwise with the reason. */
  void reach(String target, Scope scope, Consumer<HoldfastException> then) {
    Route route = routeTo(target);
    if (!route.isCurrent()) {
      startProbe(target);
    }
    if (route.isCurrent() || route.isSilent) {
      then.accept(route.failure);
      return;
    }
    Scope waiting = scope.child();
    Runnable finish = () -> waiting.finish(() -> then.accept(route.failure));
    route.probe.child(() -> cluster.threads.execute(finish));
    waiting.after(route.probedAt + WAIT_MS - Clock.now(), () -> {
      if (!route.isCurrent() && route.probe.isOpen()) {
        markSilent(target);
      }
      finish.run();
    });
  }

  void startDetour(String target, long term) {
    hasDetour = true;
    detourTarget = target;
    detourTerm = term;
  }

  /**
   * Returns the addresses that work, or else those that fail quickly, or else the silent ones. Those of a node that has
   * failed at another address come last.
   */
  List<String> candidates() {
    List<String> candidates = new ArrayList<>(nodes.known);
    candidates.removeIf(this::isUnproven);
    int best = candidates.stream().mapToInt(address -> routeTo(address).rank()).min().orElse(0);
    candidates.removeIf(address -> routeTo(address).rank() > best);
    candidates.sort(Comparator.comparing(address ->
        nodes.known.stream().anyMatch(other -> routeTo(other).failure != null && nodes.isSameNode(address, other))));
    return candidates;
  }

  boolean hasResponded(String address) {
    return routeTo(address).respondedAt != NEVER;
  }

  void markSilent(String address) {
    markFailed(address, Response.silent(address).error(), true);
    cluster.transport.closeIdle(address, connection -> true);
  }

  /** Probes the new addresses, and those whose last failure is older than the given age. */
  void probeUnusable(long ageMs) {
    if (nodes.known.size() > 1) { // Otherwise every attempt goes there anyway.
      nodes.known.forEach(address -> maybeProbe(address, ageMs));
    }
    if (hasDetour && detourTarget != null) {
      maybeProbe(detourTarget, ageMs);
    }
  }

  void reset() {
    routes.clear();
    hasDetour = false;
  }

  private Response record(String address, Response response) {
    Route route = routeTo(address);
    Response failed = response;
    if (response.verdict == Verdict.NOT_NODE) {
      route.ignoresPrefix = false; // A gateway may have been reconfigured.
      String why = address + " responded with " + response.status + ", but is not a Holdfast node";
      failed = Response.unavailable(why, Verdict.isPermanent(response) ? new ProtocolException(why) : null);
    } else if (response.verdict == Verdict.OTHER_CLUSTER) {
      route.respondedAt = NEVER;
      failed = Response.unavailable(address + " belongs to another cluster", null);
      failed.cluster = response.reportedCluster();
      if (nodes.given.contains(address)) {
        cluster.idCheck.maybeSurvey();
      }
    } else if (response.verdict != Verdict.NO_RESPONSE) {
      markReachable(address, response);
      return response;
    }
    markFailed(address, failed.error(), response.isSilent);
    failed.isForeign = response.status != 0;
    // A proxy without a live node would get a handshake for every retry of a keepalive.
    boolean isProxyUp = response.verdict == Verdict.NOT_NODE && !Verdict.isPermanent(response);
    cluster.transport.closeIdle(address, connection -> !(isProxyUp && connection.isForKeepAlives));
    return failed;
  }

  private void markReachable(String address, Response response) {
    Route route = routeTo(address);
    route.respondedAt = Clock.now();
    route.failure = null;
    route.isSilent = false;
    if (hasDetour && address.equals(detourTarget)) {
      nodes.leader = address;
    }
    hasDetour &= !address.equals(detourTarget) && response.term <= detourTerm; // The next leader may be reachable.
    nodes.recordId(address, response.node);
    nodes.hasNewNode |= !response.cluster.isEmpty();
    if (cluster.idCheck.current.id.isEmpty()) {
      cluster.idCheck.current.id = response.cluster;
    }
  }

  private void markFailed(String address, HoldfastException why, boolean isSilent) {
    Route route = routeTo(address);
    route.failure = why;
    route.failedAt = Clock.now();
    route.isSilent = isSilent;
    nodes.recordFailure(address);
  }

  void maybeProbe(String address, long ageMs) {
    Route route = routeTo(address);
    if ((route.failure != null || isUnproven(address)) && Clock.now() - route.failedAt > ageMs) {
      startProbe(address);
    }
  }

  private void startProbe(String address) {
    Route route = routeTo(address);
    if (route.probe == null || !route.probe.isOpen()) {
      Scope probe = cluster.background.child();
      route.probe = probe;
      route.probedAt = Clock.now();
      send(address, Request.probe(), probe, response -> {
        route.isSilent = route.failure != null && Clock.now() - route.probedAt >= WAIT_MS;
        probe.close();
      });
    }
  }

  private boolean isUnproven(String address) {
    return routeTo(address).respondedAt == NEVER && !nodes.given.contains(address);
  }

  private Route routeTo(String address) {
    return routes.computeIfAbsent(address, unused -> new Route());
  }
}
