package com.example.holdfast;

import java.util.Set;

/** What a response, or one result in a batch, means for routing. Nothing else interprets a response for that. */
enum Verdict {
  NO_RESPONSE,
  /** A proxy's own response, or one to a wrong path. The request's outcome is unknown. */
  NOT_NODE,
  /** The request had no effect. */
  OTHER_CLUSTER,
  REDIRECT,
  RETRYABLE,
  FINAL;

  /** These statuses say nothing about the request. 502 and 504 come from a proxy without a live node. */
  private static final Set<Integer> TRANSIENT_STATUSES = Set.of(408, 502, 503, 504);

  /** The cluster ID is empty while it is unknown. */
  static Verdict of(Response response, String clusterId, boolean hasPrefix) {
    int status = response.status;
    String reported = response.cluster;
    if (status == 0) {
      return NO_RESPONSE;
    } else if (response.node.isEmpty()) {
      // A gateway's redirect, such as from http to https, is followed too.
      return status == 307 && !response.location.isEmpty() ? REDIRECT : NOT_NODE;
    } else if (response.hasCode("wrong-cluster")
        || !clusterId.isEmpty() && !reported.isEmpty() && !reported.equals(clusterId)) {
      return OTHER_CLUSTER;
    } else if (hasPrefix && (status == 405 || status == 404 && !response.body.has("missing"))) {
      return NOT_NODE; // Such a 404 must not pass for the end of a session.
    } else if (status == 307) {
      return REDIRECT;
    }
    boolean isTransient = TRANSIENT_STATUSES.contains(status) || response.hasCode("", "tls-required");
    return !response.isOk() && isTransient ? RETRYABLE : FINAL;
  }

  /** Returns true if a classified response suggests a misconfigured endpoint, at which every retry would fail. */
  static boolean isPermanent(Response response) {
    return response.verdict == NOT_NODE && !TRANSIENT_STATUSES.contains(response.status)
        || response.hasCode("tls-required");
  }

  /** Returns true if another token may succeed, also at an authenticating proxy. */
  static boolean needsToken(Response response) {
    return response.status == 401;
  }
}
