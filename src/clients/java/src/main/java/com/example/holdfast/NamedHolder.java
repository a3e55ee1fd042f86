package com.example.holdfast;

import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/** The rules for a named holder (Guarantees, section 9). All its clients must derive the same IDs from its name. */
final class NamedHolder {
  private static final int NAME_LENGTH_MAX = 128;

  final String sessionId;

  private final String name;

  NamedHolder(String name) {
    this.name = name;
    sessionId = "as." + Names.sha256(name, 20);
  }

  String label() {
    int[] points = name.codePoints().toArray();
    if (points.length <= NAME_LENGTH_MAX) {
      return name;
    }
    return new String(points, 0, 40) + "\u2026" + new String(points, points.length - 80, 80);
  }

  /** With an owner, permits would belong to this client alone. */
  void addOwner(LockRequest request, Map<String, Object> body) {
    if (request.resources.stream().anyMatch(Resource::isLock)) {
      body.put("owner", name.length() > NAME_LENGTH_MAX ? sessionId : name);
    }
  }

  /** Returns true if the claim belongs to a nested {@code holdfast run}, which releases it when its command exits. */
  static boolean isScoped(Json claim) {
    return claim.string("claimId").startsWith("run_");
  }

  /** Returns true if the holder's existing claim includes everything that is requested. */
  static boolean covers(Json claim, LockRequest request) {
    return claim.string("state").equals("held")
        && !isScoped(claim)
        && request.resources.stream().allMatch(resource -> resource.isCoveredBy(claim));
  }

  /** Returns true if the claim was reported as lost and its deadline has passed. The cluster ends it shortly. */
  static boolean hasElapsed(Session session, Json claim) {
    Claim lost = session.reported.get(claim.string("claimId"));
    return lost != null && Clock.now() >= lost.deadline();
  }

  /** Acknowledges lost holds, so that they can be acquired again. Fails unless they have all been reported before. */
  static void acknowledgeLosses(Session session, Scope scope, Runnable retry, Consumer<HoldfastException> fail) {
    session.renew(0, scope, renewal -> {
      List<Json> ends = renewal.body.list("ended");
      if (!renewal.isOk()) {
        fail.accept(renewal.error());
      } else if (ends.isEmpty()) {
        retry.run();
      } else {
        session.renew(renewal.body.number("revision"), scope, acknowledgment -> {
          boolean isReported = acknowledgment.isOk();
          for (Json end : ends) {
            isReported &= session.reported.remove(end.string("claimId")) != null;
          }
          if (isReported) {
            retry.run();
          } else {
            fail.accept(lossOf(ends));
          }
        });
      }
    });
  }

  /** Closes the holder's session. Runs on an application thread. */
  void releaseAll(Sessions client) throws InterruptedException {
    Cluster cluster = client.cluster;
    HoldfastException why = new HoldfastException("session-expired", "closed", "releaseAll() was called", null);
    cluster.threads.execute(() -> client.endCurrent(why));
    String path = "/v1/sessions/" + sessionId;
    Response found = cluster.await(Request.get(path), client.scope);
    if (found.hasCode("not-found")) {
      return;
    }
    Json session = found.hasCode("session-expired") ? found.body.get("ended") : found.orThrow();
    // The creation time prevents a delayed duplicate from closing a later session.
    Request close = Request.delete(path, Map.of("createdAt", session.string("createdAt")));
    Response closed = cluster.await(close, client.scope);
    if (session.isTrue("lostHolds")) {
      throw lostEverything(found);
    } else if (!session.list("ended").isEmpty()) {
      throw lossOf(session.list("ended"));
    } else if (!closed.isSessionOver()) {
      closed.orThrow();
    }
  }

  LockLostException lostEverything(Response expired) {
    String message = "Everything held by " + name + " was lost: " + expired.reason();
    return new LockLostException(message, expired.error(), null);
  }

  private static LockLostException lossOf(List<Json> ends) {
    String names = ends.stream()
        .flatMap(end -> end.list("names").stream())
        .map(Json::string)
        .collect(Collectors.joining(", "));
    return LockLostException.of(names, "the cluster ended it (" + ends.get(0).string("reason") + ")", null);
  }
}
