package com.example.holdfast;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * A dead machine refuses nothing, so requests to it would wait for their timeouts. While tries at an address are slow,
 * this class keeps one long poll at another node. That node responds when it knows the leader of a later term, or when
 * the slow one has gone silent. A short request that may be resent does not wait for that. Confined to the loop.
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

  /** Abandons the try if its node is found to be dead or deposed, and lets its request move on if it is overdue. */
  void watch(Try attempt) {
    attempt.awaited.after(AddressTable.SLOW_MS, () -> {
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
    tries.removeIf(each -> !each.awaited.isOpen());
    polls.values().removeIf(each -> !each.scope.isOpen() && Clock.now() - each.sent >= AddressTable.SLOW_MS);
    if (others.isEmpty() && !tries.isEmpty()) {
      maybeConnectBeside(address, tries);
    }
    tries.forEach(each -> maybeMoveOn(each, !others.isEmpty()));
    tries.removeIf(each -> !each.awaited.isOpen());
    if (tries.isEmpty()) {
      slow.remove(address);
      return;
    }
    if (!others.isEmpty() && mayPoll(address)) {
      poll(address, others.get(0), tries);
    }
    boolean isUrgent = !address.isOpen() || tries.stream().anyMatch(each -> each.isEager);
    new Scope(cluster.threads).after(isUrgent ? AddressTable.SLOW_MS / 4 : AddressTable.SLOW_MS, () -> check(address));
  }

  /** A new client's call must be overdue for this, because its whole fleet may be starting. */
  private void maybeConnectBeside(Address address, List<Try> tries) {
    boolean hasPoll = tries.stream().anyMatch(each -> each.request.heldMs > 0);
    boolean isSettled = Clock.now() - nodes.respondedAt > Try.OVERDUE_MS_MAX;
    // A retry after a timeout may have no time left to become overdue.
    boolean isLate = !address.isOpen() && nodes.table.all.stream().anyMatch(each -> each.state == Address.State.SILENT);
    if (hasPoll && nodes.discoverAt == 0) { // Its first request is a long poll.
      cluster.discovery.maybeRefresh(address);
    } else if (isLate || tries.stream().anyMatch(Try::isOverdue)) {
      cluster.discovery.connect(true, each -> !each.isSameNode(address));
    } else if (address.isOpen() && (hasPoll || isSettled) && mayPoll(address)) {
      cluster.discovery.maybeGrow(2);
    }
  }

  /** Lets an overdue try's request continue. At an open address, a try that is not eager is just slow. */
  private static void maybeMoveOn(Try attempt, boolean isOtherOpen) {
    Address address = attempt.address;
    boolean hasAlternative = attempt.isEager ? isOtherOpen || address.isShared : isOtherOpen && !address.isOpen();
    if (!hasAlternative || !attempt.isOverdue()) {
      return;
    }
    if (!attempt.isUnreached()) {
      attempt.maybeResend();
    } else if (isOtherOpen) { // It is unsent, so any request may move on.
      attempt.abandon();
    }
  }

  /** Unless a poll uses a new connection, the next keepalive may close it as surplus. */
  private boolean mayPoll(Address address) {
    return Clock.now() >= pollAt && !polls.containsKey(address);
  }

  private void poll(Address address, Address other, List<Try> tries) {
    long afterTerm = tries.stream().mapToLong(each -> each.term).min().getAsLong();
    String node = tries.get(0).node();
    String member = node.isEmpty() ? "" : "&member=" + Request.escape(node);
    Request request = Request.discovery("?afterTerm=" + afterTerm + "&pollMs=" + Request.POLL_MS + member);
    polls.put(address, new Try(cluster, other, request.held(Request.POLL_MS), cluster.background, response -> {
      if (response.reason().equals("watchers")) { // The node has too many polls.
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
    Set<String> silent = view.list("members").stream()
        .filter(each -> each.string("state").equals("down") || each.number("lastContactMs") >= SILENT_FOLLOWER_MS)
        .map(each -> each.string("id"))
        .collect(Collectors.toSet());
    for (Try each : slow.getOrDefault(address, List.of())) {
      String node = each.node();
      boolean mayHaveLed = each.leader.isEmpty() || node.isEmpty() || node.equals(each.leader);
      boolean isDeposed = each.term > 0 && term > each.term && mayHaveLed;
      if (each.awaited.isOpen() && !node.equals(leader) && (silent.contains(node) || isDeposed)) {
        each.abandon();
      } else if (term > each.term) {
        each.term = term;
        each.leader = leader;
      }
    }
  }
}
