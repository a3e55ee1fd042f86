package com.example.holdfast;

import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;

/**
 * Keeps a client in one cluster. Only its configured endpoints can move it to another, as after a restore. Detects
 * endpoints of two clusters, with which two processes could hold the same lock. Confined to the loop.
 */
final class ClusterIdCheck {
  private static final long FIRST_RESPONSE_MS = 2_000;
  /** Short, so that a dead endpoint does not delay the first lock for long. */
  private static final long OTHER_RESPONSES_MS = 300;

  Identity current;

  private final Cluster cluster;
  private final Nodes nodes;
  /** The cluster ID that each configured endpoint reported first. */
  private Map<String, String> firstIds = new HashMap<>();
  private HoldfastException mismatch;
  /** Open while the last survey is in flight. */
  private Scope surveying;

  /** One cluster. A session belongs to the one in which it was opened. */
  static final class Identity {
    /** Empty until a node reports it. */
    String id;
    /** Closes when the client adopts another cluster. */
    final Scope scope;

    Identity(String id, Threads threads) {
      this.id = id;
      scope = new Scope(threads);
    }
  }

  ClusterIdCheck(Cluster cluster) {
    this.cluster = cluster;
    nodes = cluster.nodes;
    current = new Identity("", cluster.threads);
  }

  /** The result of a request of a session whose cluster has been replaced. */
  static Response replaced() {
    String detail = "the cluster was replaced, for example by a restore";
    return new Response(410, Json.of(Map.of("code", "session-expired", "detail", detail)));
  }

  /** Returns null unless the endpoints are known to belong to two clusters. */
  HoldfastException mismatch() {
    if (mismatch != null) {
      maybeSurvey(); // It may turn out to be a restore in progress.
    }
    return mismatch;
  }

  /** Returns true if there is more than one endpoint, and none has reported its cluster. */
  boolean isUninformed() {
    return nodes.given.size() > 1 && firstIds.isEmpty();
  }

  /** Compares the endpoints if one is unchecked. A response after the callback can still reveal a mismatch. */
  void run(Scope scope, Runnable done) {
    List<String> given = nodes.given;
    if (given.size() == 1 || firstIds.keySet().containsAll(given)) {
      done.run();
      return;
    }
    Scope waiting = scope.child();
    Runnable finish = () -> waiting.finish(() -> {
      if (nodes.given == given) {
        done.run();
      } else { // The endpoints have fallen back to plain HTTP.
        run(scope, done);
      }
    });
    waiting.after(isUninformed() ? FIRST_RESPONSE_MS : OTHER_RESPONSES_MS, finish);
    survey(() -> waiting.after(OTHER_RESPONSES_MS, finish), finish);
  }

  void maybeSurvey() {
    if (surveying == null || !surveying.isOpen()) {
      survey(() -> {}, () -> {});
    }
  }

  /** Requests the cluster ID of every configured endpoint, and adopts a new one if all that respond agree on it. */
  private void survey(Runnable onReport, Runnable done) {
    Identity before = current;
    Scope scope = cluster.background.child();
    surveying = scope;
    Set<String> pending = new HashSet<>(nodes.given);
    Survey survey = new Survey();
    for (String address : nodes.given) {
      Predicate<Response> record = response -> {
        if (response.reportedCluster().isEmpty() || current != before) {
          return false;
        }
        boolean needsMore = survey.record(address, response.reportedCluster(), before.id);
        handleReport(survey, address, response);
        onReport.run();
        return needsMore;
      };
      probeWhile(address, scope, record, () -> {
        if (pending.remove(address) && pending.isEmpty()) {
          if (current == before) {
            maybeAdopt(survey);
          }
          scope.finish(done);
        }
      });
    }
  }

  /** Sends one probe after another until a response fails the test. */
  private void probeWhile(String address, Scope scope, Predicate<Response> test, Runnable then) {
    cluster.routes.send(address, Request.probe(), scope, response -> {
      if (test.test(response)) {
        probeWhile(address, scope, test, then);
      } else {
        then.run();
      }
    });
  }

  private void handleReport(Survey survey, String address, Response view) {
    firstIds.putIfAbsent(address, view.reportedCluster());
    if (!firstIds.entrySet().containsAll(survey.ids.entrySet())) {
      mismatch = null; // An endpoint that changes its cluster has been restored, and the others will follow.
    } else if (survey.isMixed()) {
      String message = "The endpoints belong to two clusters: " + survey.ids + ". List the nodes of only one.";
      mismatch = new HoldfastException("two-clusters", "", message, null);
    } else if (view.isOk()) {
      cluster.adoptMembers(view.body);
      if (nodes.leader == null) { // Do not start with an endpoint that may be dead.
        nodes.recordLeader(address, view.body.number("term"));
      }
    }
  }

  private void maybeAdopt(Survey survey) {
    Identity old = current;
    String successor = survey.successor(old.id);
    if (successor != null && mismatch == null) {
      current = new Identity(successor, cluster.threads);
      firstIds = survey.ids;
      nodes.forgetMembers();
      cluster.routes.reset();
      old.scope.close();
    }
  }
}
