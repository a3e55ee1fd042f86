package com.example.holdfast;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/**
 * One keepalive, from its first try to its first final response. It runs as up to three concurrent {@link Copies}, each
 * of which retries at the address that the rotation picks. Confined to the loop.
 */
final class KeepAliveCall {
  private final Session session;
  private final KeepAliveRoutes routes;
  private final Request request;
  private final Consumer<Response> then;
  private final List<Copy> copies = new ArrayList<>();
  private final List<String> started = new ArrayList<>();
  /** Open until there is a result, or the caller no longer needs one. */
  private final Scope waiting;
  private long respondedAt = Long.MIN_VALUE / 2;

  private final class Copy {
    /** A try may outlive the call, but not the session. */
    final Scope scope = session.scope.child();
    /** Null between tries. */
    String pendingAt;
    long since;
    boolean isOverdue;
    int pauses;
  }

  KeepAliveCall(Session session, Request request, Scope caller, Consumer<Response> then) {
    this.session = session;
    this.request = request;
    this.then = then;
    routes = session.cluster.keepAlives;
    waiting = caller.child(this::windDown);
  }

  /** Calls back with the first final response, or with a failure if the session ends first. */
  void start() {
    Scope ending = session.scope.child(() -> waiting.after(0, () -> {
      HoldfastException why = session.lapse();
      finish(Response.failed(why != null ? why : HoldfastException.closed()));
    }));
    waiting.child(ending::close);
    hedge();
  }

  private void hedge() {
    if (!waiting.isOpen() || !session.isLive()) {
      return;
    }
    long now = Clock.now();
    long pauseMs = Copies.hedgeMs(request.leaseEnd - now);
    List<Long> agesMs = new ArrayList<>();
    for (Copy copy : copies) {
      long ageMs = copy.pendingAt == null ? 0 : now - copy.since;
      agesMs.add(ageMs);
      if (ageMs >= 0.9 * pauseMs) {
        copy.isOverdue = true;
        routes.recordOverdue(copy.pendingAt, copy.since);
        session.recordFailure(copy.pendingAt, "no response", Response.silent(copy.pendingAt).error());
      }
    }
    if (!copies.isEmpty()) {
      session.maybeWarn();
      routes.probeOthers(Call.RETRY_MS);
    }
    int index = Copies.next(agesMs, now - respondedAt);
    if (index != Copies.WAIT) {
      startCopy(index);
    }
    waiting.after(pauseMs, this::hedge);
  }

  private void startCopy(int index) {
    if (index < copies.size()) {
      copies.remove(index).scope.close();
    }
    Copy copy = new Copy();
    copies.add(copy);
    send(copy);
  }

  private void send(Copy copy) {
    List<String> pending = new ArrayList<>();
    copies.forEach(each -> pending.add(each.pendingAt));
    String address = routes.pick(started, pending);
    started.add(address);
    copy.pendingAt = address;
    copy.since = Clock.now();
    routes.send(address, request, copy.scope, response -> handle(copy, address, response));
  }

  private void handle(Copy copy, String address, Response response) {
    copy.pendingAt = null;
    copy.isOverdue = false;
    if (response.wasReceived()) {
      respondedAt = Clock.now();
    }
    if (waiting.isOpen() && response.isOk()) {
      copies.stream() // Other requests would hang at these nodes too.
          .filter(each -> each.isOverdue && !each.pendingAt.equals(address))
          .forEach(each -> session.cluster.routes.markSilent(each.pendingAt));
      routes.maybeGrow(request, session.scope);
    } else if (waiting.isOpen()) {
      recordFailure(address, response);
    }
    if (response.verdict == Verdict.FINAL) {
      session.handleRenewal(copy.since, response);
      finish(response);
    } else if (waiting.isOpen()) {
      boolean hasUntried = !started.containsAll(routes.candidates());
      long pauseMs = Copies.retryMs(copy.pauses, hasUntried, response.body.number("retryAfterMs"));
      copy.pauses += pauseMs > 0 ? 1 : 0;
      copy.scope.after(pauseMs, () -> send(copy));
    }
  }

  private void recordFailure(String address, Response response) {
    HoldfastException error = response.error();
    String result = error.getMessage().isEmpty() ? "status " + response.status : error.getMessage();
    if (response.verdict == Verdict.REDIRECT) {
      result = "redirect to " + Nodes.originOf(response.location);
    }
    if (response.verdict == Verdict.REDIRECT || response.verdict == Verdict.RETRYABLE) {
      error = new UnavailableException(address + ": " + result, null);
    }
    session.recordFailure(address, result, error);
  }

  private void finish(Response response) {
    waiting.finish(() -> then.accept(response));
  }

  private void windDown() {
    for (Copy copy : copies) {
      if (copy.pendingAt == null) {
        copy.scope.close();
      } else {
        copy.scope.after(KeepAliveRoutes.BACKGROUND_MS, copy.scope::close);
      }
    }
  }
}
