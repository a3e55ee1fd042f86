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
  /** How long to wait for endpoints that the majority does not need, so that a mixed list fails the first acquire. */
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
    /** A majority of the configured endpoints belong to it. */
    boolean isConfirmed;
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
   * Connects to a random endpoint, and waits until a majority of the endpoints belong to its cluster. Calls back with a
   * failure or null. A later response can still reveal a mismatch.
   */
  void run(Scope scope, Consumer<HoldfastException> then) {
    if (!nodes.hasResponded()) {
      Collections.shuffle(nodes.table.all);
    }
    if (!isNeeded()) {
      then.accept(mismatch());
      return;
    }
    cluster.send(Request.discovery(""), scope, view -> {
      if (view.verdict == Verdict.FINAL) {
        checkOthers(view, scope, then);
      } else {
        then.accept(view.error());
      }
    });
  }

  boolean isNeeded() {
    return nodes.given.size() > 1 && !current.isConfirmed;
  }

  void maybeSurvey() {
    if (surveying == null || !surveying.isOpen()) {
      survey(new Survey(), nodes.given, () -> {});
    }
  }

  /** The response vouches for its own address, and for those of the connected members. */
  private void checkOthers(Response view, Scope scope, Consumer<HoldfastException> then) {
    List<String> unlisted = new ArrayList<>(nodes.given);
    Set<String> connected = new HashSet<>();
    for (Json member : view.body.list("members")) {
      unlisted.remove(Nodes.originOf(member.string("http")));
      if (member.string("state").equals("up")) {
        connected.add(Nodes.originOf(member.string("http")));
      }
    }
    // Behind a port forward, a member's address may lead to another cluster from here.
    Set<String> vouched = connected.contains(view.url) ? connected : Set.of(view.url);
    Survey survey = new Survey();
    nodes.given.stream().filter(vouched::contains).forEach(url -> record(survey, url, view.cluster));
    List<String> others = new ArrayList<>(nodes.given);
    others.removeAll(survey.ids.keySet());
    Identity checked = current;
    long end = Clock.now() + cluster.timeoutMs;
    Runnable decide = () -> awaitMajority(checked, survey, unlisted, end, scope, then);
    Scope waiting = scope.after(unlisted.isEmpty() || others.isEmpty() ? 0 : OTHER_RESPONSES_MS, decide);
    survey(survey, others, () -> waiting.finish(decide));
  }

  /** Queries the silent endpoints again until there is a majority or a mismatch. */
  private void awaitMajority(
      Identity checked, Survey survey, List<String> unlisted, long end, Scope scope, Consumer<HoldfastException> then) {
    List<String> silent = new ArrayList<>(unlisted);
    silent.removeIf(url -> survey.ids.containsKey(url) && !survey.isMixed());
    checked.isConfirmed |= mismatch == null && Survey.hasMajority(nodes.given, silent);
    if (mismatch != null || checked.isConfirmed || checked != current) {
      then.accept(mismatch);
      return;
    }
    cluster.lastFailureAt = Clock.now();
    cluster.lastFailure = new UnavailableException("Too few endpoints responded to identify the cluster; no response "
        + "from " + String.join(", ", silent) + ". Restore them or remove them from the endpoints, or list the members "
        + "by their advertised addresses.", null);
    if (Clock.now() >= end) {
      then.accept(cluster.lastFailure);
      return;
    }
    silent.removeIf(url -> nodes.table.at(url).isQueried());
    survey(survey, silent, () -> {});
    scope.after(Call.RETRY_MS, () -> awaitMajority(checked, survey, unlisted, end, scope, then));
  }

  /** Requests the cluster ID of these endpoints, and adopts a new one if all reports agree on it. */
  private void survey(Survey survey, List<String> urls, Runnable done) {
    if (urls.isEmpty()) {
      return;
    }
    Identity before = current;
    Scope scope = cluster.background.child();
    surveying = scope;
    Set<String> pending = new HashSet<>(urls);
    for (String url : urls) {
      queryWhile(url, response -> current == before && record(survey, url, response.cluster), () -> {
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
