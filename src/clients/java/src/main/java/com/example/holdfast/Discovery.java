package com.example.holdfast;

import java.util.List;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * A background query fetches the members from one address, and leaves a connection to it open. Packets to an advertised
 * address may be dropped, as behind a load balancer, so no request goes there before such a query has succeeded.
 * Confined to the loop.
 */
final class Discovery {
  /** This many calls through a follower make a connection to the leader worth its handshake. */
  private static final int PROXIED_CALLS_MAX = 16;

  private final Cluster cluster;
  private final Nodes nodes;
  /** In a row. */
  private long proxiedCalls;

  Discovery(Cluster cluster) {
    this.cluster = cluster;
    nodes = cluster.nodes;
  }

  /** Follows each served request. */
  void maintain(Try served, Response response) {
    AddressTable table = nodes.table;
    Json body = response.body;
    if (body.has("configurationIndex") && body.number("configurationIndex") != nodes.configurationIndex) {
      nodes.discoverAt = 0;
    }
    if (!served.request.method.equals("GET") || served.request.heldMs > 0) { // A single read needs no other member.
      maybeRefresh(served.address);
    }
    if (served.request.isRenewal) {
      table.resize(body.number("keepAliveNodes")).forEach(each -> cluster.transport.closeIdle(each.url, Clock.now()));
      maybeGrow(table.size);
    } else if (!response.isProxied) {
      proxiedCalls = 0;
    } else if (++proxiedCalls % PROXIED_CALLS_MAX == 0 && table.isQuiet) {
      if (table.leader.isEmpty()) {
        maybeQuery(served.address);
      } else {
        connect(false, each -> each.node.equals(table.leader));
      }
    }
  }

  void maybeRefresh(Address address) {
    if (Clock.now() >= nodes.discoverAt) {
      nodes.discoverAt = Clock.now() + Try.OVERDUE_MS_MAX; // Unless it succeeds.
      maybeQuery(address);
    }
  }

  void maybeGrow(int wanted) {
    if (nodes.table.mayGrow(wanted, Clock.now(), Math.random())) {
      connect(false, each -> true);
    }
  }

  /** Opens the best matching address, unless another one is still within its time. */
  void connect(boolean isUrgent, Predicate<Address> matches) {
    long now = Clock.now();
    // Two of five nodes may hang, and two full waits would use up a new client's timeout.
    double share = nodes.hasResponded() ? 1 : 0.5;
    for (Address busy : nodes.table.ranked(each -> each.isQueried() && each.state == Address.State.UNUSED)) {
      if (isUrgent && nodes.table.wasQuiet && now - busy.query.sent >= AddressTable.SLOW_MS) {
        busy.recordFailure(Address.State.SILENT, now, Response.silent(busy.url).error());
      } else if (!busy.query.hasUsed(share)) {
        return;
      }
    }
    nodes.table.nextToOpen(now, isUrgent, matches.and(each -> !each.isQueried())).ifPresent(this::maybeQuery);
  }

  /** For a lease in danger, whose queries must not wait for each other. */
  void queryUntrusted() {
    nodes.table.ranked(each -> !each.isTrusted).forEach(this::maybeQuery);
  }

  void query(Address address, Consumer<Response> then) {
    address.query = new Try(cluster, address, Request.discovery(""), cluster.background, then).start();
  }

  private void maybeQuery(Address address) {
    if (!address.isQueried()) {
      query(address, response -> {});
    }
  }
}
