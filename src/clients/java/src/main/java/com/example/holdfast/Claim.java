package com.example.holdfast;

import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * One claim of a session, from before its request is sent until its release is confirmed. {@link #loss} and
 * {@link #lose} are safe on any thread; the other methods are confined to the loop.
 */
final class Claim {
  /** How long the release of a lapsed hold is retried. */
  private static final long OUTAGE_MS = TimeUnit.DAYS.toMillis(1);
  private static final Json FORGOTTEN = Json.of(Map.of("state", "ended", "reason", "forgotten"));

  final Session session;
  final String name;
  /** Completes with the loss, or with null when the application gives the claim up. */
  final CompletableFuture<LockLostException> ended = new CompletableFuture<>();
  /** A named holder adopts the ID of its existing claim. */
  String id;
  /** The grant. It is not modified once the application has the hold. */
  Json grant;
  /** The hold that first let this claim, or one that it is nested in, skip the queue. Null if it took its turn. */
  Claim origin;
  /** Null unless an operator has revoked the hold with a grace period. */
  volatile Revocation revocation;
  /** The fields that the release reports. */
  volatile Map<String, String> outcome = Map.of();
  /** Precedes a release that follows a lapse, and may replace the outcome. It must then run its argument. */
  volatile Consumer<Runnable> beforeLateRelease = Runnable::run;

  private final Owner owner;
  private volatile long deadline = Long.MAX_VALUE;
  private volatile String deadlineReason;
  private volatile String deadlineCause;

  /** The owner may be null. */
  Claim(Session session, String name, Owner owner) {
    this.session = session;
    this.name = name;
    this.owner = owner;
    id = session.nextClaimId();
    if (owner != null) {
      owner.claims++;
    }
  }

  /** Returns null unless the claim is lost. Reads the clock, so it is correct right after a pause. */
  LockLostException loss() {
    if (!ended.isDone()) {
      HoldfastException lapse = session.lapse();
      if (lapse != null) {
        lose(lapse.getMessage(), lapse);
      } else if (Clock.now() >= deadline) {
        ended.complete(LockLostException.of(name, deadlineReason, null, deadlineCause));
      }
    }
    return ended.getNow(null);
  }

  void lose(String why, Throwable cause) {
    if (!ended.isDone()) {
      ended.complete(LockLostException.of(name, why, cause));
    }
  }

  /** Returns when a revoke or the maximum hold time ends the hold. */
  long deadline() {
    return deadline;
  }

  /** Sets the deadline, unless there is an earlier one. The cause is that of the outcome {@code terminated}. */
  void limit(long time, String cause, String reason) {
    if (time < deadline) {
      deadlineReason = reason;
      deadlineCause = cause;
      deadline = time;
    }
  }

  void revoke(long sent, Json revoke) {
    revocation = Revocation.updated(revocation, sent, revoke);
    limit(revocation.deadline, "revoked", "an operator revoked it (" + revocation.reason() + ")");
  }

  /** Reads the claim, long-polling for up to {@code pollMs} while it is waiting. */
  void fetch(long pollMs, Scope scope, Consumer<Response> then) {
    Request request = Request.get("/v1/claims/" + id + "?pollMs=" + pollMs).session(session).held(pollMs);
    session.cluster.send(request, scope, response -> {
      then.accept(response.hasCode("not-found") ? new Response(200, FORGOTTEN) : response);
    });
  }

  /** Records that no work runs under the claim, so that its end may be acknowledged. */
  void forget() {
    if (session.claims.remove(this) && owner != null) {
      owner.claims--;
    }
    session.waiters.remove(id);
  }

  /**
   * Ends the claim in the cluster, whether it is held, waiting or still in flight. Completes with null when a node has
   * confirmed that, and otherwise with a loss or with the reason why the session ended first.
   */
  CompletableFuture<HoldfastException> release() {
    forget();
    CompletableFuture<HoldfastException> result = new CompletableFuture<>();
    if (session.client.named != null) { // Its other clients may be using the claim.
      if (ended.getNow(null) != null) {
        session.reported.put(id, this);
      }
      result.complete(null);
      return result;
    }
    if (!session.client.scope.isOpen()) { // Other holds may keep the session open, and its end has no outcome.
      return session.client.sendWhileClosing(releaseRequest()).thenApply(response -> session.lapse());
    }
    session.releasing.add(this);
    Scope scope = session.scope.child(() -> {
      session.releasing.remove(this);
      if (!result.isDone()) {
        HoldfastException why = session.lapse();
        boolean isLost = why != null && List.of("session-expired", "not-found").contains(why.code());
        result.complete(isLost ? LockLostException.of(name, why.getMessage(), why) : why);
        if (why instanceof UnavailableException) { // Cluster time stops in an outage, so the session may still exist.
          beforeLateRelease.accept(() -> sendAfterLapse(releaseRequest(), response -> {}));
        }
      }
    });
    if (owner != null) {
      owner.releasing++;
      scope.child(() -> owner.releasing--);
    }
    sendRelease(scope, result);
    return result;
  }

  /** Retries until a node responds or the client closes. */
  void sendAfterLapse(Request request, Consumer<Response> then) {
    session.cluster.send(request.timeout(OUTAGE_MS), session.client.scope, then);
  }

  Request releaseRequest() {
    Request request = Request.delete("/v1/claims/" + id, outcome.isEmpty() ? null : outcome).session(session);
    request.batchable("release", outcome).operation.put("claimId", id);
    return request;
  }

  private void sendRelease(Scope scope, CompletableFuture<HoldfastException> result) {
    session.cluster.send(releaseRequest(), scope, response -> {
      if (!response.isOk() && response.status != 404 && response.status != 409 && response.status != 410) {
        // Giving up would leave the lock held for as long as the session is renewed.
        scope.after(Call.RETRY_MS, () -> sendRelease(scope, result));
        return;
      }
      if (!response.isOk() || ended.getNow(null) != null) {
        session.renewSoon();
      }
      session.recordFinal(response);
      // An earlier attempt has released the claim, and the cluster has forgotten it since.
      boolean isForgotten = response.hasCode("claim-conflict") && response.body.isTrue("forgotten");
      HoldfastException rejection = response.isOk() || isForgotten ? null : response.error();
      result.complete(rejection == null ? null : LockLostException.of(name, rejection.getMessage(), rejection));
      scope.close();
    });
  }
}
