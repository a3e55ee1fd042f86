package com.example.holdfast;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * Keeps a client in one cluster. Only its configured endpoints can move it to another, as after a restore. Detects
 * endpoints of two clusters, with which two processes could hold the same lock. Confined to the loop.
 */
final class ClusterIdCheck {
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

  /**
   * Connects to a random endpoint, and compares the endpoints if one is unchecked. Calls back with a failure or null. A
   * later response can still reveal a mismatch.
   */
  void run(Scope scope, Consumer<HoldfastException> then) {
    if (!nodes.hasResponded()) {
      Collections.shuffle(nodes.table.all);
    }
    if (nodes.given.size() == 1 || firstIds.keySet().containsAll(nodes.given)) {
      then.accept(mismatch());
      return;
    }
    cluster.send(Request.discovery(""), scope, view -> {
      if (view.verdict == Verdict.FINAL) {
        checkOthers(view, scope.child(), () -> then.accept(mismatch));
      } else {
        then.accept(view.error());
      }
    });
  }

  void maybeSurvey() {
    if (surveying == null || !surveying.isOpen()) {
      survey(new Survey(), nodes.given, () -> {});
    }
  }

  /** The response vouches for its own address, and for those of the connected members. */
  private void checkOthers(Response view, Scope waiting, Runnable done) {
    Set<String> members = new HashSet<>();
    view.body.list("members").stream()
        .filter(each -> each.string("state").equals("up"))
        .forEach(each -> members.add(Nodes.originOf(each.string("http"))));
    // Behind a port forward, a member's address may lead to another cluster from here.
    Set<String> vouched = members.contains(view.url) ? members : Set.of(view.url);
    Survey survey = new Survey();
    nodes.given.stream().filter(vouched::contains).forEach(url -> record(survey, url, view.reportedCluster()));
    List<String> others = new ArrayList<>(nodes.given);
    others.removeAll(survey.ids.keySet());
    if (others.isEmpty()) {
      waiting.finish(done);
      return;
    }
    survey(survey, others, () -> waiting.finish(done));
    waiting.after(OTHER_RESPONSES_MS, () -> awaitFirst(survey, waiting, done));
  }

  /** All clients with this list must agree with its first endpoint, or one stale endpoint would give two holders. */
  private void awaitFirst(Survey survey, Scope waiting, Runnable done) {
    Address first = nodes.table.at(nodes.given.get(0));
    boolean isAwaited = first.state != Address.State.SILENT && first.isQueried() && !first.query.isOverdue();
    if (isAwaited && !survey.ids.containsKey(first.url)) {
      waiting.after(OTHER_RESPONSES_MS / 10, () -> awaitFirst(survey, waiting, done));
    } else {
      waiting.finish(done);
    }
  }

  /** Requests the cluster ID of these endpoints, and adopts a new one if all reports agree on it. */
  private void survey(Survey survey, List<String> urls, Runnable done) {
    Identity before = current;
    Scope scope = cluster.background.child();
    surveying = scope;
    Set<String> pending = new HashSet<>(urls);
    for (String url : urls) {
      queryWhile(url, response -> current == before && record(survey, url, response.reportedCluster()), () -> {
        if (pending.remove(url) && pending.isEmpty()) {
          if (current == before) {
            maybeAdopt(survey);
          }
          scope.finish(done);
        }
      });
    }
  }

  private void queryWhile(String url, Predicate<Response> test, Runnable then) {
    cluster.discovery.query(nodes.table.at(url), response -> {
      if (test.test(response)) {
        queryWhile(url, test, then);
      } else {
        then.run();
      }
    });
  }

  /** Returns true if the endpoint must be queried again. */
  private boolean record(Survey survey, String url, String id) {
    if (id.isEmpty()) {
      return false;
    }
    boolean needsMore = survey.record(url, id, current.id);
    firstIds.putIfAbsent(url, id);
    if (!firstIds.entrySet().containsAll(survey.ids.entrySet())) {
      mismatch = null; // An endpoint that changes its cluster has been restored, and the others will follow.
    } else if (survey.isMixed()) {
      String message = "The endpoints belong to two clusters: " + survey.ids + ". List the nodes of only one.";
      mismatch = new HoldfastException("two-clusters", "", message, null);
    }
    return needsMore;
  }

  private void maybeAdopt(Survey survey) {
    Identity old = current;
    String successor = survey.successor(old.id);
    if (successor != null && mismatch == null) {
      current = new Identity(successor, cluster.threads);
      firstIds = survey.ids;
      nodes.resetAddresses();
      old.scope.close();
    }
  }
}
