package com.example.holdfast;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * One session in the cluster: renews its lease, and reports every loss in time. A failed renewal does not end the
 * lease; only the clock does. Confined to the loop, except for {@link #lapse}.
 */
final class Session {
  private static final int ACKS_MAX = 64;

  final Sessions client;
  final Cluster cluster;
  final String id;
  final String ref;
  final long ttlMs;
  final ClusterIdCheck.Identity identity;
  /** Closes when the session ends. */
  final Scope scope;
  final Waiters waiters;
  /** Requested, or granted and not yet closed by the application. */
  final Set<Claim> claims = new HashSet<>();
  /** The claims whose release no node has confirmed yet. */
  final Set<Claim> releasing = new HashSet<>();
  /** A named holder's lost claims that {@link Hold#close} has already reported, by ID. */
  final Map<String, Claim> reported = new HashMap<>();
  /** True for the session of a {@link FakeHold}, which sends nothing. */
  boolean isFake;
  /** True if the application itself ends the session. */
  boolean isGivenUp;

  private final List<Long> acks = new ArrayList<>();
  private final RenewalHistory history = new RenewalHistory();
  private volatile Lease lease;
  private volatile HoldfastException renewalFailure;
  private volatile HoldfastException endedBy;
  /** The last successful renewal, and when it was sent. */
  private Json renewal;
  private long renewalSent;
  private long acknowledged;
  private long claimCount;
  private Scope renewalTimer;
  private boolean isRenewalRequested;
  private boolean hasWarned;
  private Scope deadlineTimer;

  Session(Sessions client, String id, long sent, Json opened) {
    this.client = client;
    this.id = id;
    cluster = client.cluster;
    identity = cluster.idCheck.current;
    scope = client.scope.child();
    waiters = new Waiters(this);
    ref = opened.string("sessionRef");
    ttlMs = opened.number("ttlMs");
    lease = Lease.of(sent, opened);
    renewal = opened;
    renewalSent = sent;
    history.recordRenewal(sent);
  }

  void start() {
    Scope replacement = identity.scope.child(() -> end(ClusterIdCheck.replaced().error()));
    scope.child(replacement::close);
    deadlineTimer = scope.after(0, this::checkDeadlines);
    scheduleRenewal(lease.renewAt);
  }

  /** The cluster rejects a delayed duplicate of a numbered claim forever. A named holder has no shared counter. */
  String nextClaimId() {
    return client.named == null ? ref + "_" + ++claimCount : Sessions.randomId();
  }

  /** Takes the final response to a claim. The next acquire lets the cluster forget that claim. */
  void recordFinal(Response response) {
    if (response.body.has("ack")) {
      acks.add(response.body.number("ack"));
    }
  }

  /** Moves pending acks into an acquire's body, which lets the cluster forget those claims. */
  List<Long> addAcks(Map<String, Object> body) {
    List<Long> newest = acks.subList(Math.max(0, acks.size() - ACKS_MAX), acks.size());
    List<Long> taken = List.copyOf(newest);
    if (!taken.isEmpty()) {
      body.put("acks", taken);
      newest.clear();
    }
    return taken;
  }

  /** Keeps those of a request that no node has applied, for the next request. */
  void restoreAcks(List<Long> taken) {
    acks.addAll(taken);
  }

  /** Returns why the session cannot be relied on, or null. Safe on any thread. */
  HoldfastException lapse() {
    if (endedBy != null || lease.isValid(Clock.now())) {
      return endedBy;
    }
    String why = history.explain(Clock.now());
    return new UnavailableException("the session was not renewed in time: " + why, renewalFailure);
  }

  /** Ends the session if its lease has run out. */
  boolean isLive() {
    HoldfastException why = lapse();
    if (why != null) {
      end(why);
    }
    return why == null;
  }

  void end(HoldfastException why) {
    if (endedBy == null) {
      endedBy = why;
      List.copyOf(claims).forEach(claim -> claim.lose(why.getMessage(), why));
      scope.close();
      if (!isGivenUp) {
        client.reportState(SessionState.LOST);
      }
    }
  }

  /** Invalidates the holds without notifying them, and so without allocating. */
  void markEnded(HoldfastException why) {
    if (endedBy == null) {
      endedBy = why;
    }
  }

  /** Ends whatever is due. Runs at least every second, because timers stop while the machine is suspended. */
  void checkDeadlines() {
    deadlineTimer.close();
    if (!isLive()) {
      return;
    }
    long next = Math.min(lease.end, Clock.now() + 1_000);
    boolean isHealthy = Clock.now() < lease.jeopardyAt;
    client.reportState(isHealthy ? SessionState.HEALTHY : SessionState.JEOPARDY);
    if (isHealthy) {
      next = Math.min(next, lease.jeopardyAt);
    }
    for (Claim claim : claims) {
      if (claim.deadline() < next && claim.loss() == null && !claim.ended.isDone()) {
        next = claim.deadline();
      }
    }
    history.recordTimer(Clock.now(), next);
    deadlineTimer = scope.after(next - Clock.now(), this::checkDeadlines);
  }

  /** Lets the cluster reassign a lost lock without waiting for the next regular renewal. */
  void renewSoon() {
    if (renewalTimer.isOpen()) {
      renewalTimer.close();
      scheduleRenewal(0);
    } else {
      isRenewalRequested = true;
    }
  }

  private void scheduleRenewal(long due) {
    renewalTimer = scope.after(isRenewalRequested ? 0 : due - Clock.now(), this::keepAlive);
    isRenewalRequested = false;
  }

  private void keepAlive() {
    renew(acknowledged, scope, response -> {
      if (!response.isOk()) {
        maybeWarn();
        scheduleRenewal(Clock.now() + Call.RETRY_MS / 2);
        return;
      }
      long revision = acknowledgeable(response.body);
      isRenewalRequested |= revision > acknowledged; // Other clients are blocked until the acknowledgment arrives.
      acknowledged = revision;
      scheduleRenewal(lease.renewAt);
    });
  }

  /** Sends one keepalive and applies its result. */
  void renew(long seen, Scope caller, Consumer<Response> then) {
    Request request = Request.post("/v1/sessions/" + id + ":keepalive", Map.of("seen", seen)).within(identity);
    new KeepAliveCall(this, request.renewal(lease.end), caller, then).start();
  }

  /** Takes the final response to any try. A late one neither revives the lease nor replaces a newer one. */
  void handleRenewal(long sent, Response response) {
    if (!isLive()) {
      return;
    }
    if (response.isSessionOver()) {
      end(response.error());
    } else if (response.isOk() && sent >= renewalSent) {
      renewal = response.body;
      renewalSent = sent;
      renewalFailure = null;
      hasWarned = false;
      history.recordRenewal(sent);
      // Losses come first: another thread must never see the longer lease without them.
      applyRenewal(claims);
      lease = lease.renewed(Lease.of(sent, renewal), Clock.now());
      checkDeadlines();
    }
  }

  void recordFailure(String address, String result, HoldfastException failure) {
    history.recordFailure(address, result);
    renewalFailure = failure;
  }

  /** Logs at most one failure between two renewals. */
  void maybeWarn() {
    if (renewalFailure != null && !hasWarned) {
      hasWarned = true;
      cluster.threads.warn("Session renewal failed, retrying", renewalFailure);
    }
  }

  /** Applies what the last renewal reported about these claims. */
  void applyRenewal(Collection<Claim> affected) {
    Map<String, Json> revokes = byClaimId(renewal.list("revokes"));
    Map<String, Json> ends = byClaimId(renewal.list("ended"));
    for (Claim claim : affected) {
      Json revoke = revokes.get(claim.id);
      if (revoke != null) {
        claim.revoke(renewalSent, revoke);
      }
      Json end = ends.get(claim.id);
      if (end != null && !claim.ended.isDone()) {
        claim.ended.complete(LockLostException.ofEnd(claim.name, end));
      }
    }
  }

  /** Applies {@link Acknowledgment#nextSeen} to the claims that are in use now. */
  private long acknowledgeable(Json response) {
    if (response.list("ended").isEmpty()) {
      return acknowledged;
    }
    Set<String> inUse = claims.stream().map(claim -> claim.id).collect(Collectors.toSet());
    return Acknowledgment.nextSeen(acknowledged, response, inUse, client.named != null);
  }

  private static Map<String, Json> byClaimId(List<Json> entries) {
    Map<String, Json> map = new HashMap<>();
    entries.forEach(entry -> map.put(entry.string("claimId"), entry));
    return map;
  }
}
