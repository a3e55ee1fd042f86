package com.example.holdfast;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Which overdue requests are resent while their first try stays open. See test/conformance/rules/resends.json. */
final class Resends {
  /** How long a short try may take if the cluster was quiet before. */
  static final long RESEND_AFTER_MS = 500;
  /** Limits a request's tries in flight. Two of five nodes may hang. */
  static final int OPEN_TRIES_MAX = 3;

  /** Lists can be slow at a healthy node. */
  private static final Pattern SINGLE_READ = Pattern.compile("/v1/(cluster|(claims|sessions|locks|semaphores)/.*)");
  private static final Pattern ACQUIRE = Pattern.compile("/v1/(claims|(locks|semaphores)/.+:acquire)");
  private static final Pattern CLAIM = Pattern.compile("/v1/claims/([^:]+)(:(note|start-attempt|report|sign))?");
  private static final Pattern SESSION = Pattern.compile("/v1/sessions/([^:]+)(:keepalive)?");
  private static final Pattern NUMBERED_ID = Pattern.compile("[0-9a-f]{16}_\\d+");

  private Resends() {}

  /**
   * Returns true if the request is short, and does no harm by arriving after its duplicate. The cluster rejects a
   * numbered claim forever once it has ended. Any other claim's ID, and a named holder's session, can be used again.
   */
  static boolean mayResend(Request request) {
    String route = request.path.split("\\?", 2)[0];
    if (request.heldMs > 0 || request.method.equals("GET")) {
      return request.heldMs == 0 && SINGLE_READ.matcher(route).matches();
    }
    Matcher claim = CLAIM.matcher(route);
    Matcher session = SESSION.matcher(route);
    if (claim.matches()) {
      return isNumbered(claim.group(1));
    } else if (ACQUIRE.matcher(route).matches()) {
      return isNumbered(fieldOf(request, "claimId"));
    } else if (session.matches()) {
      return isUnnamed(session.group(1));
    }
    return route.equals("/v1/sessions") && isUnnamed(fieldOf(request, "sessionId"));
  }

  private static boolean isNumbered(String claimId) {
    return NUMBERED_ID.matcher(claimId).matches();
  }

  private static boolean isUnnamed(String sessionId) {
    return !sessionId.isEmpty() && !sessionId.startsWith("as.");
  }

  private static String fieldOf(Request request, String name) {
    Object value = request.body == null ? null : request.body.get(name);
    return value instanceof String ? (String) value : "";
  }
}
