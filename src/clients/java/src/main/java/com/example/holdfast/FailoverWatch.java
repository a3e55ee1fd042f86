package com.example.holdfast;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * A dead machine refuses nothing, so requests to it would wait for their timeouts. While tries at an address are slow,
 * this class keeps one long poll at another node. That node responds when it knows the leader of a later term, or when
 * the slow one has gone silent. Confined to the loop.
 */
final class FailoverWatch {
  /** From "Redirects and consistency" in the HTTP API reference. */
  private static final long SILENT_FOLLOWER_MS = 2_500;

  private final Cluster cluster;
  private final Nodes nodes;
  private final Map<Address, List<Try>> slow = new HashMap<>();
  /** A poll outlasts the slow tries, because canceling it would close a connection. */
  private final Map<Address, Try> polls = new HashMap<>();
  private long pollAt;

  FailoverWatch(Cluster cluster) {
    this.cluster = cluster;
    nodes = cluster.nodes;
  }

  /** Abandons the try if its node is found to be dead or deposed. */
  void watch(Try attempt) {
    attempt.scope.after(AddressTable.SLOW_MS, () -> {
      boolean isFirst = !slow.containsKey(attempt.address);
      slow.computeIfAbsent(attempt.address, unused -> new ArrayList<>()).add(attempt);
      if (isFirst) {
        check(attempt.address);
      }
    });
  }

  private void check(Address address) {
    List<Try> tries = slow.get(address);
    List<Address> others = nodes.table.ranked(each -> each.isOpen() && !each.isSameNode(address));
    for (Try each : tries) {
      // Another node can take these over without losing work: an unsent try, and a new client's query.
      boolean isRaced = each.isUnreached() || each.request.isDiscovery && each.isOverdue();
      if (isRaced && !others.isEmpty() && !address.isOpen()) {
        each.abandon();
      }
    }
    tries.removeIf(each -> !each.scope.isOpen());
    polls.values().removeIf(each -> !each.scope.isOpen());
    if (tries.isEmpty()) {
      slow.remove(address);
      return;
    }
    if (others.isEmpty()) {
      maybeConnectBeside(address, tries);
    } else if (mayPoll(address)) {
      poll(address, others.get(0), tries.stream().mapToLong(each -> each.term).min().getAsLong());
    }
    long pauseMs = address.isOpen() ? AddressTable.SLOW_MS : AddressTable.SLOW_MS / 4;
    new Scope(cluster.threads).after(pauseMs, () -> check(address));
  }

  /** A new client's slow call is no reason, because its whole fleet may be starting. */
  private void maybeConnectBeside(Address address, List<Try> tries) {
    boolean hasPoll = tries.stream().anyMatch(each -> each.request.heldMs > 0);
    boolean isSettled = Clock.now() - nodes.respondedAt > Try.OVERDUE_MS_MAX;
    // A retry after a timeout has no time left to become overdue.
    boolean isLate = !nodes.hasResponded() && !nodes.table.ranked(each -> each.state == Address.State.SILENT).isEmpty();
    if (hasPoll && nodes.discoverAt == 0) { // Its first request is a long poll.
      cluster.discovery.maybeRefresh(address);
    } else if (isLate || tries.stream().anyMatch(Try::isOverdue)) {
      cluster.discovery.connect(true, each -> !each.isSameNode(address));
    } else if (address.isOpen() && (hasPoll || isSettled) && mayPoll(address)) {
      cluster.discovery.maybeGrow(2);
    }
  }

  /** Unless a poll uses a new connection, the next keepalive may close it as surplus. */
  private boolean mayPoll(Address address) {
    return Clock.now() >= pollAt && !polls.containsKey(address);
  }

  private void poll(Address address, Address other, long afterTerm) {
    String member = address.node.isEmpty() ? "" : "&member=" + Request.escape(address.node);
    Request request = Request.discovery("?afterTerm=" + afterTerm + "&pollMs=" + Request.POLL_MS + member);
    polls.put(address, new Try(cluster, other, request.held(Request.POLL_MS), cluster.background, response -> {
      if (response.hasCode("invalid") || response.reason().equals("watchers")) { // The node is too old, or too busy.
        pollAt = Clock.now() + 60_000;
      } else if (response.isOk() && response.body.has("leader")) {
        handleView(address, response.body);
      }
    }).start());
  }

  /** Abandons the tries at a deposed leader or a silent follower. A healthy follower reports a change itself. */
  private void handleView(Address address, Json view) {
    long term = view.number("term");
    String leader = view.string("leader");
    boolean isSilent = view.list("members").stream()
        .filter(each -> each.string("id").equals(address.node))
        .anyMatch(each -> each.string("state").equals("down") || each.number("lastContactMs") >= SILENT_FOLLOWER_MS);
    for (Try each : slow.getOrDefault(address, List.of())) {
      boolean mayHaveLed = each.leader.isEmpty() || address.node.isEmpty() || address.node.equals(each.leader);
      if (!address.node.equals(leader) && (isSilent || each.term > 0 && term > each.term && mayHaveLed)) {
        each.abandon();
      } else if (term > each.term) {
        each.term = term;
        each.leader = leader;
      }
    }
  }
}
