package com.example.holdfast;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * One call that acquires resources, which may send several claims. If it fails, its claim has ended or is being
 * withdrawn, so it cannot become a ghost grant. Confined to the loop, except for the two futures.
 */
final class Acquisition implements Recovery.Participant {
  /** How long even the shortest wait allows for the first response, so that it can acquire a free lock. */
  private static final long FIRST_RESPONSE_MS = 2_000;
  /** Even a spent deadline tries once. */
  private static final long DEADLINE_MS_MIN = 100;
  /** How long a caller that gives up waits for the withdrawal, so that it leaves no ghost grant if it then exits. */
  private static final long WITHDRAWAL_MS = 1_000;
  /** The same after a deadline, or for a claim that no node has responded to, which makes a confirmation unlikely. */
  private static final long BLIND_WITHDRAWAL_MS = 100;
  private static final String MAX_HOLD = "its maximum hold time elapsed";

  /** Completes with the blocker's label when the call starts to wait, or with null if it ends without waiting. */
  final CompletableFuture<String> queued = new CompletableFuture<>();
  /** Completes when the call has ended: with the granted claim, or with null after {@link #failure} was set. */
  final CompletableFuture<Claim> result = new CompletableFuture<>();
  HoldfastException failure;
  /** The caller has failed, and will not close a grant. */
  volatile boolean isAbandoned;
  /** The fields that mark a standby. Set before the start. */
  Map<String, Object> standby = Map.of();
  /** Set before the start. A nested call must not wait behind acquires that may need its hold's release. */
  boolean isNested;
  /** Set before the start. */
  List<Claim> enclosing = List.of();
  /** Set before the start: the enclosing claims that cannot end before this call does. */
  List<Claim> blockedHolds = List.of();

  private final Sessions client;
  private final NamedHolder named;
  private final LockRequest request;
  private final Map<String, Object> fields;
  private final long begun = Clock.now();
  private final Ownership ownership;
  private Owner owner;
  /** The current claim only tries, so that a grant has an owner although the wait that may follow has none. */
  private boolean isProbing;
  /** The wait of one claim, at most what the API allows. A call that waits longer sends another claim. */
  private long claimWaitMs;
  private Json blocked;
  private boolean isStarted;
  private Scope scope;
  /** The current claim, its requests, and when it was sent. */
  private Claim claim;
  private Submission submission;
  private Scope attempt;
  private long sent;
  private List<Long> acks = List.of();

  /** The owner is null for {@link Ownership#NONE}. */
  Acquisition(Sessions client, LockRequest request, Ownership ownership, Owner owner) {
    this.ownership = ownership;
    this.client = client;
    this.request = request;
    this.owner = owner;
    named = client.named;
    fields = request.fields();
    claimWaitMs = request.waitMs == 0 ? 0 : TimeUnit.DAYS.toMillis(1);
  }

  void start() {
    isStarted = true;
    if (result.isDone()) {
      client.cluster.threads.recovery.remove(this);
      return;
    }
    scope = client.scope.child(() -> {
      if (!client.scope.isOpen()) {
        failure = HoldfastException.closed();
        complete(null);
      }
    });
    if (request.waitMs > 0 && request.waitMs != LockRequest.FOREVER) {
      scope.after(request.waitMs, this::handleTimeout);
    }
    if (request.deadlineMs != LockRequest.FOREVER) {
      long leftMs = Math.max(request.deadlineMs, DEADLINE_MS_MIN) - (Clock.now() - begun);
      scope.after(leftMs, () -> fail(timeoutError(), BLIND_WITHDRAWAL_MS));
    }
    if (named == null && isBehindEnclosingHold()) {
      scope.after(client.cluster.timeoutMs, this::maybeFailAsDeadlock);
    }
    next();
  }

  /** Gives up, unless the call has already ended. */
  void cancel() {
    if (!result.isDone()) {
      fail(new HoldfastException("cancelled", "", "The wait for " + request + " was canceled.", null));
    }
  }

  /** Fails as after a close, unless the call has already ended. It may not have started yet. */
  void reject() {
    if (scope != null) {
      fail(HoldfastException.closed());
    } else if (!result.isDone()) {
      failure = HoldfastException.closed();
      complete(null);
    }
  }

  @Override
  public void abort(HoldfastException why) {
    if (!isStarted && !isAbandoned) { // The failure did not affect this call.
      return;
    }
    if (!result.isDone()) {
      failure = why;
    }
    complete(null);
  }

  private boolean isBehindEnclosingHold() {
    return enclosing.stream().anyMatch(
        each -> !each.ended.isDone() && request.resources.stream().anyMatch(resource -> resource.isExcludedBy(each.grant)));
  }

  /** The cluster cannot see this cycle for an asynchronous or wrapped call, which its hold may or may not wait for. */
  private void maybeFailAsDeadlock() {
    if (isBehindEnclosingHold()) {
      fail(new DeadlockException("Lock \"" + request + "\" is still held by the work that requested it again."));
    }
  }

  private void handleTimeout() {
    long graceMs = begun + FIRST_RESPONSE_MS - Clock.now();
    if (blocked == null && graceMs > 0) {
      scope.after(Math.min(graceMs, 10), this::handleTimeout);
    } else {
      fail(timeoutError());
    }
  }

  private HoldfastException timeoutError() {
    if (blocked != null) {
      return NotAcquiredException.of(request.toString(), "wait-timeout", blocked);
    } else if (client.cluster.lastFailureAt < begun) {
      return new UnavailableException("No node responded while waiting for lock \"" + request + "\".", null);
    }
    HoldfastException last = client.cluster.lastFailure;
    String message = "The Holdfast cluster was unavailable while waiting for lock \"" + request + "\": ";
    return new UnavailableException(message + last.getMessage(), last.getCause());
  }

  private void next() {
    if (!scope.isOpen()) {
      return;
    }
    client.live((session, error) -> {
      if (error != null) {
        fail(error);
      } else if (scope.isOpen() && isNested) {
        submit(session, null);
      } else if (scope.isOpen()) {
        long limitMs = Math.min(request.deadlineMs, Math.max(request.waitMs, FIRST_RESPONSE_MS));
        boolean isTimed = request.waitMs > 0 && limitMs != LockRequest.FOREVER;
        long deadline = isTimed ? begun + limitMs : CallQueue.NO_DEADLINE;
        client.cluster.places.take(deadline, scope, place -> handlePlace(session, place));
      }
    });
  }

  /** Tells the leader how long the caller can wait. The margin lets this client's timer fire first. */
  private long nextWaitMs() {
    long limitMs = Math.min(request.deadlineMs, request.waitMs);
    long leftMs = Math.max(0, Math.min(claimWaitMs, limitMs - (Clock.now() - begun)));
    return Math.min(claimWaitMs, leftMs + leftMs / 20 + 50);
  }

  private void handlePlace(Session session, Places.Place place) {
    boolean isStalled = place.isLate || place.stalledMs >= client.cluster.timeoutMs;
    if (client.scope.isOpen() && session.isLive() && !isStalled) {
      submit(session, place);
      return;
    }
    place.free();
    if (!isStalled) {
      scope.after(0, this::next);
    } else {
      String message = "The Holdfast cluster is unavailable: earlier acquires of this client got no response in time";
      fail(new UnavailableException(message, client.cluster.lastFailure));
    }
  }

  /** The place is null for a nested call. */
  private void submit(Session session, Places.Place place) {
    Claim outer = named == null ? sharerIn(session) : null;
    Owner joined = named == null && outer == null && owner != null && owner.releasing == 0 ? owner : null;
    // An owner without other claims cannot be part of a cycle, so its timed wait needs no probe.
    isProbing = ownership == Ownership.HOLD && joined != null && joined.claims > 0 && claimWaitMs > 0;
    Claim submitted = new Claim(session, request.toString(), joined);
    Scope requests = scope.child();
    claim = submitted;
    submission = new Submission(place, request.waitMs == 0);
    acks = List.of();
    attempt = requests;
    session.claims.add(claim);
    session.waiters.add(claim);
    scope.threads.when(claim.ended, loss -> {
      if (loss != null) {
        scope.threads.execute(() -> requests.finish(() -> handleFailure(Response.failed(loss), true)));
      }
    });
    if (!session.isLive()) {
      if (place != null) {
        place.free();
      }
      claim.loss();
      return;
    }
    Map<String, Object> body = new HashMap<>(fields);
    body.putAll(Map.of("claimId", claim.id, "waitMs", isProbing ? 0 : nextWaitMs(), "pollMs", 0));
    if (outer != null) {
      body.putIfAbsent("beside", outer.id);
      claim.origin = outer.origin == null ? outer : outer.origin;
    }
    body.putAll(standby);
    acks = session.addAcks(body);
    Request post = Request.post("/v1/claims", body).session(session);
    if (named != null) {
      named.addOwner(request, body);
    } else {
      body.put("onDisconnect", "keep");
      if (joined != null) {
        body.put("owner", joined.id);
      }
      post.batchable("acquire", body);
    }
    sent = Clock.now();
    submission.send(session, post, attempt, this::handleResponse);
  }

  /**
   * Returns an enclosing claim that shares one of the shared locks, or null. This claim must then not queue behind a
   * writer, which is waiting for that one. It joins no owner, so later calls of its thread keep the outer one.
   * A claim for an enclosing exclusive lock gets null, because only its owner lets the cluster see that deadlock.
   * Readers that start one another without waiting would starve the writer, so their chain ends with its first hold.
   */
  private Claim sharerIn(Session session) {
    Claim sharer = null;
    for (Claim each : enclosing) {
      if (each.session != session || each.ended.isDone()) {
        continue;
      }
      if (request.resources.stream().anyMatch(resource -> resource.isExcludedBy(each.grant))) {
        return null;
      }
      boolean mayPassOn = each.origin == null || !each.origin.ended.isDone() || blockedHolds.contains(each);
      if (sharer == null && mayPassOn && request.resources.stream().anyMatch(resource -> resource.isSharedBy(each.grant))) {
        sharer = each;
      }
    }
    return sharer;
  }

  private void handleResponse(Response response) {
    if (response.isOk() && response.body.string("state").equals("waiting")) {
      reportWait(response.body);
      claim.session.waiters.await(claim, response.body.number("revision"), attempt, last -> handleDecision(last, true));
    } else {
      boolean isInDoubt = response.isRetried && submission.mayHaveAppliedEarlier();
      handleDecision(response, response.status == 0 || isInDoubt || response.hasCode("internal"));
    }
  }

  private void reportWait(Json view) {
    if (blocked == null && fields.containsKey("latest") && view.has("revision")) {
      fields.put("latestSince", view.number("revision")); // A resubmitted claim must not displace a newer one.
    }
    blocked = view;
    queued.complete(NotAcquiredException.blockerOf(view));
  }

  /** {@code mayExist} is false if a rejection proves that the cluster has no such claim. */
  private void handleDecision(Response response, boolean mayExist) {
    if (response.isOk() && response.body.string("state").equals("held")) {
      accept(response.body);
    } else if (named != null && response.hasCode("already-held")
        && NamedHolder.covers(response.body.get("claim"), request)
        && !NamedHolder.hasElapsed(claim.session, response.body.get("claim"))) {
      accept(response.body.get("claim"));
    } else {
      handleFailure(response, mayExist && !response.isOk());
    }
  }

  private void accept(Json grant) {
    Session session = claim.session;
    session.waiters.remove(claim.id);
    if (named != null) { // The grant may be that of another claim of the same holder.
      claim.id = grant.string("claimId");
      session.applyRenewal(List.of(claim));
    }
    if (!grant.has("maxHoldLeftMs") || Clock.now() - sent <= 100) {
      handOver(grant);
      return;
    }
    // The time left counts from the request, so without a fresh one the wait would shorten the hold.
    sent = Clock.now();
    claim.fetch(0, attempt, fresh -> {
      if (!fresh.isOk()) {
        handleFailure(fresh, true);
      } else if (fresh.body.string("state").equals("held")) {
        handOver(fresh.body);
      } else {
        claim.lose("the cluster ended it (" + fresh.reason() + ")", null);
      }
    });
  }

  private void handOver(Json grant) {
    claim.grant = grant;
    if (grant.has("maxHoldLeftMs")) {
      claim.limit(sent + grant.number("maxHoldLeftMs"), "max-hold", MAX_HOLD);
    }
    if (claim.deadline() < Clock.now() + 1_000) {
      claim.session.checkDeadlines();
    }
    if (claim.loss() == null) {
      scope.finish(() -> complete(claim));
    }
  }

  /** Ends the current claim, and either sends another or fails the call. */
  private void handleFailure(Response response, boolean mustRelease) {
    Session session = claim.session;
    attempt.close();
    claim.forget();
    if (!submission.mayHaveApplied()) {
      session.restoreAcks(acks);
    } else if (mustRelease && named == null) {
      claim.release();
    } else {
      session.recordFinal(response);
    }
    claim = null;
    if (response.isOk() && response.reason().equals("max-hold")) {
      session.renewSoon();
      retryOrFail(session, response, LockLostException.of(request.toString(), MAX_HOLD, null));
      return;
    }
    HoldfastException error = response.isOk() || response.hasCode("locked")
        ? NotAcquiredException.of(request.toString(), response.isOk() ? response.reason() : "locked", response.body)
        : response.error();
    if (error.code().startsWith("session-")) {
      session.end(error);
    }
    if (response.hasCode("not-found")) { // A renewal ends the session if that is what is missing.
      session.renew(0, scope, renewal -> retryOrFail(session, response, error));
    } else {
      retryOrFail(session, response, error);
    }
  }

  private void retryOrFail(Session session, Response response, HoldfastException error) {
    if (!session.isLive()) {
      HoldfastException why = session.lapse();
      if (named != null && (why.reason().endsWith("closed") || why.code().equals("session-closed"))) {
        // The holder's work is over, so this call must not start a new session under its name.
        fail(NotAcquiredException.of(request.toString(), "locked", "session-closed"));
      } else {
        next();
      }
    } else if (response.reason().equals("queue-too-long")) {
      fail(NotAcquiredException.of(request.toString(), "wait-timeout", response.reason()));
    } else if (Set.of("cancelled", "wait-timeout", "forgotten").contains(error.code())
        || response.hasCode("claim-conflict") && response.body.isTrue("forgotten")
        || response.hasCode("claim-ended") && !response.reason().equals("revoked")) {
      next();
    } else if (response.hasCode("invalid") && response.body.string("detail").contains("waitMs")) {
      retryWithShorterWait(error);
    } else if (named != null) {
      retryNamedOrFail(session, response, error);
    } else if (isProbing && error instanceof NotAcquiredException) {
      blocked = response.body;
      owner = null;
      next();
    } else if (owner != null && isRejectedForOwner(response)) {
      owner = null;
      next();
    } else {
      fail(error);
    }
  }

  private void retryWithShorterWait(HoldfastException error) {
    client.cluster.send(Request.cluster(""), scope, view -> {
      long longestMs = view.body.get("settings").number("waitMsMax");
      if (view.isOk() && longestMs > 0 && longestMs < claimWaitMs) {
        claimWaitMs = longestMs;
        next();
      } else {
        fail(error);
      }
    });
  }

  private void retryNamedOrFail(Session session, Response response, HoldfastException error) {
    boolean isBehindItself = response.hasCode("already-waiting")
        || response.hasCode("already-held") && NamedHolder.isScoped(response.body.get("claim"));
    if (response.hasCode("claim-lost")) {
      NamedHolder.acknowledgeLosses(session, scope, this::next, this::fail);
    } else if (response.hasCode("already-held") && NamedHolder.hasElapsed(session, response.body.get("claim"))) {
      blocked = Json.of(Map.of("reason", "held")); // A timed wait that ends now has had a response.
      scope.after(Call.RETRY_MS, this::next);
    } else if (!isBehindItself) {
      fail(error);
    } else if (request.waitMs == 0) {
      fail(NotAcquiredException.of(request.toString(), "locked", "held"));
    } else { // The cluster does not queue a claim behind one of the same holder, so poll.
      reportWait(Json.of(Map.of("reason", "held")));
      scope.after(500, this::next);
    }
  }

  /** Returns true if the claim was rejected only because it joined an owner, although it could succeed. */
  private boolean isRejectedForOwner(Response rejection) {
    if (!rejection.hasCode("already-held")) {
      return rejection.hasCode("already-waiting");
    }
    Json held = rejection.body.get("claim");
    return request.waitMs == 0 || request.resources.stream().noneMatch(resource -> resource.isExcludedBy(held));
  }

  private void fail(HoldfastException error) {
    fail(error, blocked != null ? WITHDRAWAL_MS : BLIND_WITHDRAWAL_MS);
  }

  /** Waits up to {@code waitMs} for the withdrawal, which then continues in the background. */
  private void fail(HoldfastException error, long waitMs) {
    scope.finish(() -> {
      failure = error;
      if (claim == null) {
        complete(null);
        return;
      }
      if (!submission.mayHaveApplied()) {
        claim.ended.complete(null);
        claim.forget();
        claim.session.restoreAcks(acks);
        complete(null);
        return;
      }
      // A named holder's claim stays, but the cluster cancels it if it is waiting and no longer polled.
      Loop.Task timer = scope.threads.schedule(waitMs, () -> complete(null));
      claim.ended.complete(null);
      scope.threads.when(claim.release(), unconfirmed -> {
        timer.cancel();
        complete(null);
      });
    });
  }

  private void complete(Claim granted) {
    result.complete(granted);
    queued.complete(null);
    client.cluster.threads.recovery.remove(this);
  }
}
