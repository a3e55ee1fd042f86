package com.example.holdfast;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

/** The one long poll that serves all waiting claims of a session. Confined to the loop. */
final class Waiters {
  private final Session session;
  /** All undecided claims, because the poll may report on one before its first response arrives. */
  private final Map<String, Waiter> pending = new HashMap<>();
  private boolean isPolling;
  /** The running poll reports every change after this revision. */
  private long from;

  private static final class Waiter {
    Claim claim;
    Json decision;
    boolean mustFetch;
    /** Both are set once the claim is known to be waiting. */
    Scope scope;
    Consumer<Response> then;
  }

  Waiters(Session session) {
    this.session = session;
  }

  void add(Claim claim) {
    Waiter waiter = new Waiter();
    waiter.claim = claim;
    pending.put(claim.id, waiter);
  }

  void remove(String claimId) {
    pending.remove(claimId);
  }

  /**
   * Calls back when the claim, which was waiting at the given revision, is held or has ended. An outage does not end
   * the wait.
   */
  void await(Claim claim, long revision, Scope parent, Consumer<Response> then) {
    Waiter waiter = pending.get(claim.id);
    waiter.scope = parent.child();
    waiter.then = response -> waiter.scope.finish(() -> then.accept(response));
    if (session.client.named != null) {
      // Other clients keep its session alive, so only a broken poll on the claim shows that this waiter has died.
      fetch(waiter, Request.POLL_MS);
    } else if (waiter.decision != null) {
      waiter.then.accept(new Response(200, waiter.decision));
    } else {
      if (!isPolling) {
        isPolling = true;
        from = revision;
        poll(revision);
      }
      if (waiter.mustFetch || revision < from) {
        fetch(waiter, 0);
      }
    }
  }

  private void fetch(Waiter waiter, long pollMs) {
    waiter.claim.fetch(pollMs, waiter.scope, response -> {
      if (response.status == 0) {
        waiter.scope.after(Call.RETRY_MS, () -> fetch(waiter, pollMs));
      } else if (!response.isOk() || !response.body.string("state").equals("waiting")) {
        waiter.then.accept(response);
      } else if (pollMs > 0) {
        fetch(waiter, pollMs);
      }
    });
  }

  private void poll(long since) {
    String path = "/v1/sessions/" + session.id + "/claims?since=" + since + "&pollMs=" + Request.POLL_MS;
    Request request = Request.get(path).held(Request.POLL_MS).within(session.identity);
    session.cluster.send(request, session.scope, response -> {
      if (response.hasCode("session-expired")) {
        session.end(response.error());
      } else if (response.isOk()) {
        deliver(response.body.list("claims"), response.body.isTrue("forgotten"), response.body.number("revision"));
      } else {
        // After a rejection, such as of an expired token, each waiter finds out more by fetching its claim.
        session.scope.after(Call.RETRY_MS, () -> deliver(List.of(), response.status != 0, since));
      }
    });
  }

  private void deliver(List<Json> claims, boolean isIncomplete, long revision) {
    for (Json claim : claims) {
      Waiter waiter = pending.get(claim.string("claimId"));
      if (waiter != null && !claim.string("state").equals("waiting")) {
        waiter.decision = claim;
        if (waiter.then != null) {
          waiter.then.accept(new Response(200, claim));
        }
      }
    }
    if (isIncomplete) {
      for (Waiter waiter : pending.values()) {
        waiter.mustFetch = true;
        if (waiter.then != null) {
          fetch(waiter, 0);
        }
      }
    }
    isPolling = pending.values().stream().anyMatch(waiter -> waiter.then != null);
    if (isPolling) {
      poll(revision);
    }
  }
}
