package com.example.holdfast;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/**
 * One keepalive, from its first try to its first final response. It runs the send loop as up to three concurrent
 * {@link Hedges}. Confined to the loop.
 */
final class KeepAliveCall {
  private final Session session;
  private final Request request;
  private final Consumer<Response> then;
  private final List<Hedge> hedges = new ArrayList<>();
  private final List<Address> started = new ArrayList<>();
  /** Open until there is a result, or the caller no longer needs one. */
  private final Scope waiting;
  private long respondedAt = Long.MIN_VALUE / 2;

  /** A try may outlive the call, but not the session. */
  private final class Hedge extends Call {
    Hedge() {
      super(session.cluster, KeepAliveCall.this.request, session.scope, KeepAliveCall.this::finish);
      tried = started;
    }

    @Override
    Address pick(List<Address> none) {
      List<Address> pending = new ArrayList<>();
      hedges.stream().filter(Call::isPending).forEach(each -> pending.add(each.latest.address));
      return super.pick(pending);
    }

    @Override
    void handle(Address address, Response response) {
      if (response.wasReceived()) {
        respondedAt = Clock.now();
      }
      if (waiting.isOpen() && !response.isOk()) {
        recordFailure(address.url, response);
      }
      if (response.verdict == Verdict.FINAL) {
        session.handleRenewal(response.sentAt, response);
      }
      if (!scope.isOpen()) { // The response has ended the session.
        KeepAliveCall.this.finish(response);
      } else if (waiting.isOpen()) {
        super.handle(address, response);
      }
    }

    @Override
    long pauseMsAfter(Response response, boolean hasUntried) {
      return Hedges.retryMs(pauses, hasUntried, response.body.number("retryAfterMs"));
    }
  }

  KeepAliveCall(Session session, Request request, Scope caller, Consumer<Response> then) {
    this.session = session;
    this.request = request;
    this.then = then;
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
    long pauseMs = Hedges.hedgeMs(request.leaseEnd - now);
    List<Long> agesMs = new ArrayList<>();
    for (Hedge hedge : hedges) {
      long ageMs = hedge.isPending() ? now - hedge.latest.sent : 0;
      agesMs.add(ageMs);
      if (ageMs >= 0.9 * pauseMs) {
        hedge.latest.recordSilence();
        session.recordFailure(hedge.latest.address.url, "no response", hedge.latest.address.failure);
      }
    }
    if (!hedges.isEmpty()) {
      session.maybeWarn();
      if (started.containsAll(session.cluster.nodes.table.candidates(true))) {
        session.cluster.discovery.queryUntrusted();
      }
    }
    int index = Hedges.next(agesMs, now - respondedAt);
    if (index != Hedges.WAIT) {
      startHedge(index);
    }
    waiting.after(pauseMs, this::hedge);
  }

  private void startHedge(int index) {
    if (index < hedges.size()) {
      hedges.remove(index).scope.close();
    }
    Hedge hedge = new Hedge();
    hedges.add(hedge);
    hedge.attempt(() -> {});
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
    for (Hedge hedge : hedges) {
      if (!hedge.isPending()) {
        hedge.scope.close();
      } else {
        hedge.scope.after(Try.OVERDUE_MS_MAX, hedge.scope::close);
      }
    }
  }
}
