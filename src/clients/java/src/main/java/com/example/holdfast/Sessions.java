package com.example.holdfast;

import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** Provides a client's current session, and opens one when there is none. Confined to the loop. */
final class Sessions implements Recovery.Participant {
  /** Limits each request of a closing client. */
  private static final long CLOSE_MS = 2_000;

  final Cluster cluster;
  /** Closes with the client. */
  final Scope scope;
  /** Closes earlier, when a shutdown begins. */
  final Scope admitting;
  /** The requests that may outlive {@link #stop}. */
  final Scope closing;
  /** Null unless the client is a named holder. */
  final NamedHolder named;

  private final Map<String, Object> fields;
  private final List<BiConsumer<Session, HoldfastException>> waiting = new ArrayList<>();
  private final HoldfastException internalFailure = new UnavailableException("the client failed internally", null);
  private final Consumer<SessionState> stateListener;
  private SessionState reportedState = SessionState.HEALTHY;
  private CompletableFuture<Void> stateDelivered = CompletableFuture.completedFuture(null);
  private Session current;
  private boolean isStopped;
  /** The holds that were lost before the stop, but not released. Closing the session would end their hand-backs. */
  private final List<Claim> lost = new ArrayList<>();
  private CompletableFuture<Void> withdrawals = CompletableFuture.completedFuture(null);
  private CompletableFuture<Void> deletion;

  /** The fields are those of the request that opens a session. The listener may be null. */
  Sessions(Cluster cluster, Map<String, Object> fields, NamedHolder named, Consumer<SessionState> stateListener) {
    this.cluster = cluster;
    this.fields = fields;
    this.named = named;
    this.stateListener = stateListener;
    scope = new Scope(cluster.threads);
    admitting = new Scope(cluster.threads);
    closing = new Scope(cluster.threads);
    cluster.threads.recovery.add(this);
  }

  /** Calls back with either a live session or a failure, unless the client closes first. */
  void live(BiConsumer<Session, HoldfastException> then) {
    HoldfastException mismatch = cluster.idCheck.mismatch();
    if (mismatch != null) {
      then.accept(null, mismatch);
    } else if (current != null && current.isLive()) {
      then.accept(current, null);
    } else {
      waiting.add(then);
      if (waiting.size() == 1) {
        checkAndOpen(named == null ? randomId() : named.sessionId, false);
      }
    }
  }

  /** The client chooses session and claim IDs, so that retries are idempotent. */
  static String randomId() {
    return UUID.randomUUID().toString();
  }

  /** Ends the current session in this client only. */
  void endCurrent(HoldfastException why) {
    if (current != null) {
      current.isGivenUp = true;
      current.end(why);
    }
  }

  /** Delivers the changes of the state in order, as callbacks. */
  void reportState(SessionState state) {
    if (stateListener != null && state != reportedState) {
      reportedState = state;
      stateDelivered = stateDelivered.whenCompleteAsync(
          (done, error) -> Events.report(Level.DEBUG, stateListener, state), cluster.threads::callBack);
    }
  }

  /** Returns the lifetime of a read by the calling thread. A shutdown spares those nested in running work. */
  Scope scopeForCaller() {
    return cluster.activity.isNested() ? scope : admitting;
  }

  /** Reads a lock's holders. Runs on an application thread. */
  List<Json> readHolders(String name) throws InterruptedException {
    return cluster.await(Request.lock(name), scopeForCaller()).orThrow().list("holders");
  }

  /**
   * Ends all calls and holds in this client, and stops renewing. {@code mustWithdraw} means that the session may stay
   * in the cluster for a while, where its waiting claims could still be granted, and its released ones still held.
   */
  CompletableFuture<Void> stop(boolean mustWithdraw) {
    if (!isStopped) {
      isStopped = true;
      if (current != null) {
        current.claims.stream().filter(claim -> claim.grant != null && claim.ended.isDone()).forEach(lost::add);
      }
      if ((mustWithdraw || !lost.isEmpty()) && current != null && named == null) {
        Stream<Claim> waiting = current.claims.stream().filter(claim -> claim.grant == null);
        withdrawals = CompletableFuture.allOf(Stream.concat(waiting, current.releasing.stream())
            .map(claim -> sendWhileClosing(claim.releaseRequest()))
            .toArray(CompletableFuture<?>[]::new));
      }
      endCurrent(HoldfastException.closed());
      scope.close();
      admitting.close();
    }
    return CompletableFuture.completedFuture(null);
  }

  /** Completes when the withdrawals of {@link #stop} have succeeded or timed out. */
  CompletableFuture<Void> withdrawals() {
    return withdrawals;
  }

  /** Closes the stopped session in the cluster, which hands its locks over. It is idempotent. */
  CompletableFuture<Void> delete() {
    if (current == null || named != null) {
      return CompletableFuture.completedFuture(null);
    } else if (lost.stream().anyMatch(current.claims::contains)) {
      return withdrawals;
    } else if (deletion == null) {
      Request request = Request.delete("/v1/sessions/" + current.id, null).within(current.identity);
      deletion = sendWhileClosing(request).thenAccept(response -> {
        if (!response.isOk() && !response.isSessionOver()) {
          cluster.threads.warn("Cannot close the session, so its locks stay held until it expires", response.error());
        }
        closing.close();
      });
    }
    return deletion;
  }

  @Override
  public void alarm() {
    if (current != null) {
      current.markEnded(internalFailure);
    }
  }

  @Override
  public void abort(HoldfastException why) {
    if (current != null) {
      List.copyOf(current.claims).forEach(claim -> claim.lose(why.getMessage(), why));
      reportState(SessionState.LOST);
    }
    waiting.clear();
    withdrawals = CompletableFuture.completedFuture(null);
    deletion = null;
    scope.prune();
    admitting.prune();
    if (isStopped) {
      scope.close();
      admitting.close();
    }
  }

  CompletableFuture<Response> sendWhileClosing(Request request) {
    CompletableFuture<Response> response = new CompletableFuture<>();
    Scope call = closing.child(() -> response.complete(new Response(200, Json.EMPTY)));
    cluster.send(request.timeout(CLOSE_MS), call, response::complete);
    return response;
  }

  private void checkAndOpen(String id, boolean isResent) {
    cluster.idCheck.run(scope, failure -> {
      if (failure != null) {
        settle(null, failure);
      } else if (cluster.idCheck.isNeeded()) { // The client has adopted another cluster meanwhile.
        checkAndOpen(id, false);
      } else {
        open(id, isResent);
      }
    });
  }

  private void open(String id, boolean isResent) {
    Map<String, Object> body = new HashMap<>(fields);
    body.put("sessionId", id);
    long sent = Clock.now();
    Request request = Request.post("/v1/sessions", body).within(cluster.idCheck.current);
    cluster.send(request, scope, response -> {
      boolean isReplaced = request.identity != cluster.idCheck.current;
      OpeningStep step = OpeningStep.after(response, Clock.now() - sent, isResent, isReplaced, named != null);
      if (step == OpeningStep.USE) {
        current = new Session(this, id, sent, response.body);
        current.start();
        settle(current, null);
      } else if (step == OpeningStep.FAIL) {
        boolean hasLostHolds = named != null && response.body.get("ended").isTrue("lostHolds");
        settle(null, hasLostHolds ? named.lostEverything(response) : response.error());
      } else {
        checkAndOpen(step == OpeningStep.NEW_ID ? randomId() : id, step == OpeningStep.RESEND);
      }
    });
  }

  private void settle(Session session, HoldfastException failure) {
    List<BiConsumer<Session, HoldfastException>> callers = List.copyOf(waiting);
    waiting.clear();
    callers.forEach(caller -> caller.accept(session, failure));
  }
}
