package com.example.holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URLEncoder;
import java.util.HashMap;
import java.util.Map;

/** An HTTP request, and how to route and retry it. It is not modified once it has been sent. */
final class Request {
  /** How long a node may hold a long poll. It is shorter than the request limits of common proxies. */
  static final long POLL_MS = 10_000;

  final String method;
  final String path;
  final Map<String, ?> body;
  String sessionId;
  /** Set for a request of a session, which no other cluster may serve. */
  ClusterIdCheck.Identity identity;
  long heldMs;
  /** 0 means the client's timeout. */
  long timeoutMs;
  /** Any node serves it itself. */
  boolean isDirect;
  boolean isRenewal;
  /** Set for a renewal. */
  long leaseEnd;
  boolean isDiscovery;
  /** A cluster view without a leader counts only once no other node is left to try. */
  boolean needsLeader;
  /** Its form in a batch, or null. */
  Map<String, Object> operation;
  /** Set for an acquire. */
  Submission submission;

  Request(String method, String path, Map<String, ?> body) {
    this.method = method;
    this.path = path;
    this.body = body;
  }

  static Request get(String path) {
    return new Request("GET", path, null);
  }

  static Request post(String path, Map<String, ?> body) {
    return new Request("POST", path, body);
  }

  static Request delete(String path, Map<String, ?> body) {
    return new Request("DELETE", path, body);
  }

  static Request discovery(String query) {
    Request request = cluster(query);
    request.isDiscovery = true;
    return request;
  }

  static Request health() {
    Request request = cluster("").timeout(2_000);
    request.needsLeader = true;
    return request;
  }

  static Request cluster(String query) {
    return get("/v1/cluster" + query).direct();
  }

  static Request lock(String name) {
    return get("/v1/locks/" + escape(name));
  }

  static String semaphorePath(String name) {
    return "/v1/semaphores/" + escape(name);
  }

  static String escape(String text) {
    return URLEncoder.encode(text, UTF_8).replace("+", "%20");
  }

  Request session(Session session) {
    sessionId = session.id;
    return within(session.identity);
  }

  Request within(ClusterIdCheck.Identity cluster) {
    identity = cluster;
    return this;
  }

  Request held(long ms) {
    heldMs = ms;
    return this;
  }

  Request timeout(long ms) {
    timeoutMs = ms;
    return this;
  }

  Request direct() {
    isDirect = true;
    return this;
  }

  Request renewal(long end) {
    isRenewal = true;
    leaseEnd = end;
    return timeout(Math.max(1, end - Clock.now()));
  }

  /** Allows a request of a session to be sent in a batch, as the given operation. */
  Request batchable(String op, Map<String, ?> fields) {
    operation = new HashMap<>(fields);
    operation.put("op", op);
    operation.put("sessionId", sessionId);
    return this;
  }

  Dispatcher.Lane lane() {
    if (submission != null) {
      return submission.place == null ? Dispatcher.Lane.NESTED : Dispatcher.Lane.ORDINARY;
    }
    return identity != null || method.equals("DELETE") ? Dispatcher.Lane.RESERVED : Dispatcher.Lane.ORDINARY;
  }

  /** Returns true if the request counts toward the limits of the {@link Dispatcher}. */
  boolean isQueued() {
    return heldMs == 0 && !isDirect && !isRenewal && !path.equals("/v1/sessions");
  }

  /** Returns true if the client sends the request on its own. */
  boolean isBackground() {
    return isRenewal || isDiscovery;
  }
}
