package checks;

import static checks.Checks.expect;
import static checks.Checks.expectThrows;
import static checks.Checks.until;

import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.LockLostException;
import com.example.holdfast.LockRequest;
import com.example.holdfast.Schedule;
import java.time.Duration;
import java.time.ZoneId;
import java.time.zone.ZoneRulesProvider;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.TemporaryFolder;
import org.junit.rules.Timeout;

/** Orders of events that a real cluster produces only by chance, against scripted servers. */
public final class ProtocolTest {
  private static final String GRANT = MockNode.grant(60_000);

  @Rule
  public final Timeout timeout = Timeout.seconds(60);
  @Rule
  public final TemporaryFolder folder = new TemporaryFolder();

  @Test
  public void countsADeadlineFromTheRequest() throws Exception {
    CompletableFuture<String> slow = new CompletableFuture<>();
    AtomicInteger renewals = new AtomicInteger();
    UnaryOperator<String> script =
        request -> !request.contains(":keepalive") ? GRANT : renewals.incrementAndGet() == 1 ? slow.join() : "";
    try (MockNode node = new MockNode(script); Holdfast client = Holdfast.builder().endpoints(node.url()).build()) {
      Hold hold = client.acquire("a");
      until(() -> renewals.get() > 0);
      Thread.sleep(600);

      slow.complete(json(200, "{'leaseMs':60000,'revokes':[{'claimId':'s_1','leftMs':500}]}"));
      until(() -> hold.revocation().isPresent() && renewals.get() > 1);

      expect(false, hold.isValid());
    }
  }

  @Test
  public void countsADeadlineFromTheTryThatSucceededAndNotFromALaterHedge() throws Exception {
    String grant = MockNode.grant(6_000);
    CompletableFuture<String> slow = new CompletableFuture<>();
    List<Long> arrivalsNs = new CopyOnWriteArrayList<>();
    UnaryOperator<String> script = request -> {
      if (!request.contains(":keepalive")) {
        return grant;
      }
      arrivalsNs.add(System.nanoTime());
      return arrivalsNs.size() == 1 ? slow.join() : "";
    };
    try (MockNode node = new MockNode(script); Holdfast client = Holdfast.builder().endpoints(node.url()).build()) {
      Hold hold = client.acquire("a");
      until(() -> arrivalsNs.size() > 1);

      // This much time has passed since the first try, but not since the hedge.
      long leftMs = (arrivalsNs.get(1) - arrivalsNs.get(0)) / 2_000_000;
      slow.complete(json(200, "{'leaseMs':60000,'revokes':[{'claimId':'s_1','leftMs':" + leftMs + "}]}"));
      until(() -> hold.revocation().isPresent());

      expect(false, hold.isValid());
    }
  }

  @Test
  public void resendsASlowRequestForASessionOnce() throws Exception {
    // Any response is too slow for a lease of 0 ms. The client uses the second one, finds it lapsed, and starts over.
    Queue<String> responses = new ConcurrentLinkedQueue<>(
        List.of(json(410, "{'code':'session-expired'}"), MockNode.grant(0), MockNode.grant(0), GRANT));
    try (MockNode node = new MockNode(request -> request.startsWith("POST /v1/sessions ") ? responses.remove() : GRANT);
        Holdfast client = Holdfast.builder().endpoints(node.url()).label("opens").build()) {
      client.acquire("a");

      List<String> opens = node.bodies.stream().filter(body -> body.contains("opens")).collect(Collectors.toList());
      expect(List.of(0, 1, 1, 3), opens.stream().map(opens::indexOf).collect(Collectors.toList()));
    }
  }

  @Test
  public void acknowledgesAnEndedHoldOnlyAfterItIsClosed() throws Exception {
    AtomicReference<String> renewal = new AtomicReference<>(GRANT);
    try (MockNode node = new MockNode(request -> request.contains(":keepalive") ? renewal.get() : GRANT);
        Holdfast client = Holdfast.builder().endpoints(node.url()).build()) {
      Hold hold = client.acquire("a");
      String ended = "'ended':[{'claimId':'s_1','reason':'revoked','revision':7}]";
      renewal.set(json(200, "{'renewAfterMs':20,'leaseMs':60000,'revision':7," + ended + "}"));
      hold.lost().toCompletableFuture().get();
      int before = node.bodies.size();
      until(() -> node.bodies.size() > before + 3);
      expect(false, node.bodies.contains("{\"seen\":7}"));

      expectThrows(LockLostException.class, hold::close);

      until(() -> node.bodies.contains("{\"seen\":7}"));
    }
  }

  @Test
  public void notifiesANamedHoldersJobOfTheLossOfItsGuard() throws Exception {
    AtomicReference<String> renewal = new AtomicReference<>(GRANT);
    UnaryOperator<String> script = request -> request.contains(":keepalive") ? renewal.get()
        : request.contains(":start-attempt") ? json(200, "{'due':true}") : GRANT;
    try (MockNode node = new MockNode(script);
        Holdfast client = Holdfast.builder().endpoints(node.url()).as("deploy").build()) {
      expectThrows(LockLostException.class, () -> client.once(LockRequest.of("a"), "key", hold -> {
        // Only the guard's private session numbers its claims.
        renewal.set(json(200, "{'renewAfterMs':20,'leaseMs':60000,'ended':[{'claimId':'s_1','reason':'revoked'}]}"));
        hold.lost().get();
      }));
    }
  }

  @Test
  public void sendsTheOffsetAndTheRulesOfASchedulesZone() throws Exception {
    try (MockNode node = new MockNode(request -> GRANT);
        Holdfast client = Holdfast.builder().endpoints(node.url()).build()) {
      ZoneId zone = ZoneId.of("Asia/Kolkata");
      client.onceScheduled(LockRequest.of("a"), Schedule.of("@daily", zone), hold -> {});
      String start = node.bodies.stream().filter(body -> body.contains("attemptId")).findFirst().orElseThrow();
      String rules = "\"timeZoneRules\":\"" + ZoneRulesProvider.getVersions(zone.getId()).lastKey();
      expect(List.of(true, true), List.of(start.contains("\"utcOffsetSeconds\":19800"), start.contains(rules)));
    }
  }

  @Test
  public void startsNoJobWhoseThreadIsInterruptedDuringItsStart() throws Exception {
    Thread caller = Thread.currentThread();
    UnaryOperator<String> script = request -> {
      if (!request.contains(":start-attempt")) {
        return GRANT;
      }
      caller.interrupt();
      return json(200, "{'due':true}");
    };
    try (MockNode node = new MockNode(script); Holdfast client = Holdfast.builder().endpoints(node.url()).build()) {
      expectThrows(InterruptedException.class, () -> client.once(LockRequest.of("a"), "key", hold -> {}));
    }
  }

  @Test
  public void reportsAMonitoredJobWhoseFutureIsCanceledAsTerminated() throws Exception {
    String grant = GRANT.replace(MockNode.NODE, MockNode.NODE + "Holdfast-Cluster: c\r\n");
    CompletableFuture<Void> started = new CompletableFuture<>();
    CompletableFuture<Void> work = new CompletableFuture<>();
    try (MockNode node = new MockNode(request -> grant);
        Holdfast client = Holdfast.builder().endpoints(node.url()).build()) {
      LockRequest monitored = LockRequest.of("a").overdueAfter(Duration.ofHours(1));
      CompletableFuture<Void> call = client.withLockAsync(monitored, hold -> {
        started.complete(null);
        return work;
      });
      started.get();
      call.cancel(false);
      work.complete(null);
      until(() -> node.bodies.contains("{\"outcome\":\"terminated\"}"));
    }
  }

  @Test
  public void retriesARejectedRelease() throws Exception {
    Queue<Integer> statuses = new ConcurrentLinkedQueue<>(List.of(401, 429, 500, 200));
    UnaryOperator<String> script =
        request -> request.startsWith("DELETE /v1/claims") ? json(statuses.remove(), "{'code':'internal'}") : GRANT;
    try (MockNode node = new MockNode(script); Holdfast client = Holdfast.builder().endpoints(node.url()).build()) {
      client.acquire("a").close();
      until(statuses::isEmpty);
    }
  }

  @Test
  public void hasARequestProxiedInsteadOfFollowingARedirectWithoutTls() throws Exception {
    SelfSigned tls = new SelfSigned(folder.getRoot().toPath());
    try (MockNode plain = new MockNode(request -> GRANT)) {
      String redirect = json(307, "{}").replace(MockNode.NODE, MockNode.NODE + "Location: " + plain.url() + "\r\n");
      try (MockNode node = new MockNode(tls, request -> request.contains("Holdfast-Pass-On") ? GRANT : redirect);
          Holdfast client = Holdfast.builder().endpoints(node.url()).ca(tls.ca).build()) {
        client.holders("a");
        expect(List.of(), plain.requests);
      }
    }
  }

  private static String json(int status, String body) {
    return MockNode.response(status, body.replace('\'', '"'));
  }
}
