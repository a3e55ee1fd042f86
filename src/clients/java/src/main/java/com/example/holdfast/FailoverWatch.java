package com.example.holdfast;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * A dead machine refuses nothing, so requests to it would wait for their timeouts. While any attempt is slow, this
 * class keeps one long poll at another node. That node responds when it knows the leader of a later term, or when the
 * follower in use has gone silent. Confined to the loop.
 */
final class FailoverWatch {
  private static final long SLOW_MS = 250;
  /**
   * How long the poll outlasts the last slow attempt. Canceling it closes its connection, so without this, every
   * request to an overloaded cluster would add a TLS handshake.
   */
  private static final long LINGER_MS = 1_000;
  /** From "Redirects and consistency" in the HTTP API reference. */
  private static final long SILENT_FOLLOWER_MS = 2_500;

  private final Cluster cluster;
  private final Nodes nodes;
  private final Set<Attempt> slow = new LinkedHashSet<>();
  /** Open while any attempt is slow, or the watch lingers. */
  private Scope watching;
  /** Set while the watch lingers. */
  private Attempt lastSlow;
  private int turn;

  private static final class Attempt {
    String origin;
    /** The term known when the attempt was sent, or 0. */
    long term;
    Runnable abandon;
    boolean hasResponse;
  }

  FailoverWatch(Cluster cluster) {
    this.cluster = cluster;
    nodes = cluster.nodes;
  }

  /** Sends the request to one node, and fails it early if that node is found to be dead or deposed. */
  void send(String origin, Request request, Scope parent, Consumer<Response> then) {
    Attempt attempt = new Attempt();
    Scope scope = parent.child(() -> remove(attempt));
    Consumer<Response> finish = response -> scope.finish(() -> then.accept(response));
    attempt.origin = origin;
    attempt.term = nodes.term;
    attempt.abandon = () -> finish.accept(Response.unavailable(origin + " did not respond before a failover", null));
    scope.after(SLOW_MS, () -> add(attempt, scope.threads));
    cluster.routes.send(origin, request, scope, response -> {
      attempt.hasResponse = response.wasReceived();
      finish.accept(response);
    });
  }

  /** Ends the watch if no attempt is slow. */
  void stopLingering() {
    if (lastSlow != null) {
      lastSlow = null;
      watching.close();
    }
  }

  private void add(Attempt attempt, Threads threads) {
    if (lastSlow != null && (!lastSlow.origin.equals(attempt.origin) || lastSlow.term != attempt.term)) {
      stopLingering();
    }
    lastSlow = null;
    slow.add(attempt);
    if (watching == null || !watching.isOpen()) {
      watching = new Scope(threads).child(); // A recovery does not close a root scope.
      turn = 0;
      poll(watching, SLOW_MS);
    }
  }

  private void remove(Attempt attempt) {
    if (!slow.remove(attempt) || !slow.isEmpty()) {
      return;
    }
    if (!attempt.hasResponse) {
      watching.close();
      return;
    }
    lastSlow = attempt;
    watching.after(LINGER_MS, () -> {
      if (lastSlow == attempt) {
        stopLingering();
      }
    });
  }

  private void poll(Scope scope, long backoffMs) {
    if (slow.isEmpty()) {
      stopLingering();
      return;
    }
    Set<String> slowOrigins = slow.stream().map(attempt -> attempt.origin).collect(Collectors.toSet());
    List<String> others = cluster.routes.candidates();
    others.removeIf(origin -> slowOrigins.stream().anyMatch(each -> nodes.isSameNode(origin, each)));
    if (others.isEmpty()) {
      scope.after(SLOW_MS, () -> poll(scope, backoffMs));
      return;
    }
    String origin = others.get(Math.floorMod(turn++, others.size()));
    cluster.routes.send(origin, nextPoll(slowOrigins), scope, response -> {
      if (response.hasCode("invalid", "overloaded")) { // The node is too old for the poll, or has too many.
        scope.after(60_000, () -> poll(scope, backoffMs));
      } else if (!response.isOk()) {
        scope.after(backoffMs, () -> poll(scope, Math.min(2 * backoffMs, 8_000)));
      } else {
        scope.after(handleView(origin, response.body) ? 0 : SLOW_MS, () -> poll(scope, SLOW_MS));
      }
    });
  }

  private Request nextPoll(Set<String> slowOrigins) {
    long afterTerm = slow.stream().mapToLong(attempt -> attempt.term).reduce(nodes.term, Math::min);
    if (afterTerm == 0 || nodes.members.isEmpty()) {
      return Request.cluster("");
    }
    String member = nodes.members.stream()
        .filter(each -> slowOrigins.stream().map(nodes::idAt).anyMatch(each.string("id")::equals))
        .map(each -> "&member=" + Request.escape(each.string("id")))
        .findFirst()
        .orElse("");
    return Request.cluster("?afterTerm=" + afterTerm + "&pollMs=" + Request.POLL_MS + member).held(Request.POLL_MS);
  }

  /** Abandons the attempts at a deposed leader or a silent follower. Returns true if the next poll will differ. */
  private boolean handleView(String polled, Json view) {
    if (view.string("leader").isEmpty()) {
      return false;
    }
    long term = view.number("term");
    boolean hasNews = nodes.members.isEmpty() && !view.list("members").isEmpty() || term > nodes.term;
    cluster.adoptMembers(view);
    String leader = view.string("leader");
    Set<String> silent = new HashSet<>();
    for (Json member : view.list("members")) {
      if (member.string("state").equals("down") || member.number("lastContactMs") >= SILENT_FOLLOWER_MS) {
        silent.add(member.string("id"));
      }
    }
    silent.remove(leader);
    // The polled node redirects if the leader's address is not one that the client may use.
    String next =
        cluster.routes.candidates().stream().filter(each -> nodes.idAt(each).equals(leader)).findFirst().orElse(polled);
    if (term > nodes.term) {
      nodes.recordLeader(next, term);
    }
    for (Attempt attempt : new ArrayList<>(slow)) {
      String id = nodes.idAt(attempt.origin);
      boolean isDeposed = attempt.term > 0 && term > attempt.term && !id.equals(leader);
      if (isDeposed || silent.contains(id)) {
        cluster.routes.markSilent(attempt.origin);
        if (nodes.leader == null) {
          nodes.leader = next;
        }
        attempt.abandon.run();
      }
      hasNews |= term > attempt.term;
      attempt.term = Math.max(attempt.term, term);
    }
    return hasNews;
  }
}
