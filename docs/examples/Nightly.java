// With Java 11 or newer: java Nightly.java. The process exits if the lock is lost.
import java.net.URI;
import java.net.http.*;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.regex.Pattern;

class Nightly {
  static final String[] NODES = {"http://127.0.0.1:7400", "http://127.0.0.1:7401", "http://127.0.0.1:7402"};
  static final String SESSION = UUID.randomUUID().toString(), CLAIM = UUID.randomUUID().toString();
  static final HttpClient HTTP = HttpClient.newBuilder().followRedirects(HttpClient.Redirect.NORMAL).build();
  static final long LEASE_MS = 13_500; // for a TTL of 15 s
  static volatile long deadline = System.nanoTime() + LEASE_MS * 1_000_000;

  /** Repeats a request until it is decided, each time at the next node. */
  static String ask(String method, String path, String body) throws Exception {
    for (int i = 0;; i++, Thread.sleep(200)) {
      var request = HttpRequest.newBuilder(URI.create(NODES[i % NODES.length] + path)).timeout(Duration.ofSeconds(4))
          .header("Content-Type", "application/json").header("Holdfast-Session", SESSION)
          .method(method, HttpRequest.BodyPublishers.ofString(body)).build();
      try {
        var response = HTTP.send(request, HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() == 202 || response.body().contains("\"retryable\":true")) continue; // 202: still queued
        if (response.statusCode() < 300) return response.body();
        throw new IllegalStateException(response.body());
      } catch (java.io.IOException noAnswer) {
        // The outcome is unknown. Retrying with the same IDs is idempotent.
      }
    }
  }

  static void renew(String path, String body) throws Exception {
    long sent = System.nanoTime(); // deadlines count from here, not from the response
    var response = ask("POST", path, body);
    // This session has a single claim, so any entry in `ended` or `revokes` is about it.
    if (response.contains("\"ended\":[{")) stop("the cluster ended the hold: " + response);
    var revoke = Pattern.compile("\"leftMs\":(\\d+)").matcher(response);
    long leftMs = revoke.find() ? Math.min(LEASE_MS, Long.parseLong(revoke.group(1))) : LEASE_MS;
    deadline = sent + leftMs * 1_000_000;
  }

  static void stop(String reason) {
    System.err.println("lock lost: " + reason);
    Runtime.getRuntime().halt(1);
  }

  public static void main(String[] args) throws Exception {
    var threads = Executors.newCachedThreadPool(run -> {
      var thread = new Thread(run);
      thread.setDaemon(true); // so that an exception in the work ends the process and its keepalives
      return thread;
    });
    threads.submit(() -> {
      while (System.nanoTime() - deadline < 0) Thread.sleep(50);
      stop("the lease or the grace period of a revoke expired");
      return null;
    });
    renew("/v1/sessions", "{\"sessionId\":\"" + SESSION + "\",\"ttlMs\":15000}");
    threads.submit(() -> {
      try {
        for (;; Thread.sleep(5_000)) renew("/v1/sessions/" + SESSION + ":keepalive", "");
      } catch (Exception rejected) {
        stop("the session cannot be renewed: " + rejected.getMessage());
      }
    });

    var wait = "{\"claimId\":\"" + CLAIM + "\",\"waitMs\":60000,\"pollMs\":2000,\"onDisconnect\":\"keep\"}";
    System.out.println("held: " + ask("POST", "/v1/locks/nightly:acquire", wait));
    Thread.sleep(300); // the work
    ask("DELETE", "/v1/claims/" + CLAIM, "");
  }
}
