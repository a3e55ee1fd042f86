package com.example.holdfast;

import java.util.Arrays;

/** A node's response, or the reason why there is none. */
final class Response {
  /** 0 if there was no response. */
  final int status;
  final Json body;
  String location = "";
  /** The address at which a node responded, or an empty string. */
  String url = "";
  /** The ID of the node that responded, or an empty string. */
  String node = "";
  /** The value of the Holdfast-Cluster header, or an empty string. */
  String cluster = "";
  long term;
  /** When the try that got it began, which need not be its request's latest. */
  long sentAt;
  boolean isProxied;
  Verdict verdict = Verdict.NO_RESPONSE;
  /** The attempt timed out. */
  boolean isSilent;
  /** This failure stands for a response: from a proxy or another cluster, or an unusable redirect. */
  boolean isForeign;
  /** The failover watch has ended or left the attempt. */
  boolean isAbandoned;
  /** It has no leader, and the next try at its address gets a new connection. */
  boolean hasRotated;
  /** An earlier attempt of the request may have taken effect. */
  boolean isRetried;

  private HoldfastException failure;

  Response(int status, Json body) {
    this.status = status;
    this.body = body;
  }

  static Response failed(HoldfastException failure) {
    Response response = new Response(0, Json.EMPTY);
    response.failure = failure;
    return response;
  }

  static Response unavailable(String why, Throwable cause) {
    return failed(new UnavailableException(why, cause));
  }

  static Response silent(String address) {
    Response response = unavailable(address + " did not respond in time", null);
    response.isSilent = true;
    return response;
  }

  boolean wasReceived() {
    return status != 0 || isForeign;
  }

  boolean isOk() {
    return status >= 200 && status < 300;
  }

  /** Returns the code of a node's rejection, or an empty string. */
  String code() {
    return body.string("code");
  }

  boolean hasCode(String... codes) {
    return Arrays.asList(codes).contains(code());
  }

  String reason() {
    return body.has("reason") ? body.string("reason") : body.get("ended").string("reason");
  }

  /** Returns true if a request on a session found that the session has ended. */
  boolean isSessionOver() {
    return hasCode("session-expired", "not-found");
  }

  /** Returns the exception for a response that is not OK. */
  HoldfastException error() {
    if (failure != null) {
      return failure;
    } else if (reason().equals("version") || body.list("errors").stream().anyMatch(each -> each.isTrue("unknown"))) {
      String message = "This call requires nodes of 0.9.0 or later. Upgrade every member.";
      return new HoldfastException("config-conflict", "version", message, null);
    } else if (hasCode("deadlock", "already-held")) {
      return new DeadlockException(code(), body.string("detail"), NotAcquiredException.blockerOf(body));
    } else if (hasCode("locked", "wait-timeout", "superseded")) {
      return new NotAcquiredException(code(), reason(), body.string("detail"), NotAcquiredException.blockerOf(body));
    }
    return new HoldfastException(code(), reason(), body.string("detail"), null);
  }

  /** Returns the body, or throws if the response is not OK. */
  Json orThrow() {
    if (!isOk()) {
      throw error().copy();
    }
    return body;
  }
}
