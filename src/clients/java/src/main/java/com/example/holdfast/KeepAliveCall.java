package com.example.holdfast;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/**
 * One keepalive, from its first try to its first final response. It runs the send loop as up to three concurrent
 * {@link Copies}. Confined to the loop.
 */
final class KeepAliveCall {
  private final Session session;
  private final Request request;
  private final Consumer<Response> then;
  private final List<Copy> copies = new ArrayList<>();
  private final List<Address> started = new ArrayList<>();
  /** Open until there is a result, or the caller no longer needs one. */
  private final Scope waiting;
  private long respondedAt = Long.MIN_VALUE / 2;

  /** A try may outlive the call, but not the session. */
  private final class Copy extends Call {
    Copy() {
      super(session.cluster, KeepAliveCall.this.request, session.scope, KeepAliveCall.this::finish);
      tried = started;
    }

    @Override
    Address pick(List<Address> none) {
      List<Address> pending = new ArrayList<>();
      copies.stream().filter(Call::isPending).forEach(each -> pending.add(each.latest.address));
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
        session.handleRenewal(latest.sent, response);
      }
      if (!scope.isOpen()) { // The response has ended the session.
        KeepAliveCall.this.finish(response);
      } else if (waiting.isOpen()) {
        super.handle(address, response);
      }
    }

    @Override
    long pauseMsAfter(Response response, boolean hasUntried) {
      return Copies.retryMs(pauses, hasUntried, response.body.number("retryAfterMs"));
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
    long pauseMs = Copies.hedgeMs(request.leaseEnd - now);
    List<Long> agesMs = new ArrayList<>();
    for (Copy copy : copies) {
      long ageMs = copy.isPending() ? now - copy.latest.sent : 0;
      agesMs.add(ageMs);
      if (ageMs >= 0.9 * pauseMs) {
        copy.latest.recordSilence();
        session.recordFailure(copy.latest.address.url, "no response", copy.latest.address.failure);
      }
    }
    if (!copies.isEmpty()) {
      session.maybeWarn();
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
    copy.attempt(() -> {});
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
      if (!copy.isPending()) {
        copy.scope.close();
      } else {
        copy.scope.after(Try.OVERDUE_MS_MAX, copy.scope::close);
      }
    }
  }
}
