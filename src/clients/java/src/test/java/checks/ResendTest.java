package checks;

import static checks.Checks.expect;
import static checks.Checks.expectThrows;
import static checks.Checks.until;
import static checks.MockNode.HOLDERS;
import static checks.MockNode.response;

import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.HoldfastException;
import com.example.holdfast.LockRequest;
import java.io.IOException;
import java.net.Socket;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.UnaryOperator;
import org.junit.After;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** Overdue requests, against a scripted server. It lists no members, so its address may lead to several nodes. */
public final class ResendTest {
  private static final String NO_RESPONSE = "";
  private static final String READ = "GET /v1/locks/slow ";
  private static final String ACQUIRE = "POST /v1/claims ";
  private static final int LEASE_MS = 3_000;

  @Rule
  public final Timeout timeout = Timeout.seconds(60);

  /** Returns null for the default response. */
  private volatile UnaryOperator<String> script = request -> null;
  private final MockNode node = new MockNode(this::respond);
  private final AtomicInteger tries = new AtomicInteger();
  private final CompletableFuture<Void> resent = new CompletableFuture<>();
  private final AtomicLong firstTryNanos = new AtomicLong();

  public ResendTest() throws IOException {}

  @After
  public void closeNode() throws IOException {
    node.close();
  }

  @Test
  public void theFirstTryWinsLateAndTheOtherEndsWithTheClient() throws Exception {
    script = request -> request.startsWith(READ) ? afterResend(response(200, HOLDERS)) : null;
    try (Holdfast client = quiet(connect())) {
      expect(7L, client.holders("slow").get(0).fence());
      expect(2, tries.get());
    }
    until(() -> node.connections.stream().allMatch(Socket::isClosed));
  }

  @Test
  public void atMostThreeTriesAreOpen() throws Exception {
    script = request -> request.startsWith(READ) ? slowly(2_500, response(200, HOLDERS)) : null;
    try (Holdfast client = quiet(connect())) {
      client.holders("slow");
      expect(3, tries.get());
    }
  }

  @Test
  public void aSessionsLeaseCountsFromTheTryThatWinsLate() throws Exception {
    script = request -> request.startsWith("POST /v1/sessions ") ? afterResend(grant(LEASE_MS, 60_000))
        : request.contains(":keepalive") ? NO_RESPONSE : null;
    try (Holdfast client = quiet(connect())) {
      expectLeaseFromFirstTry(client.acquire("a"));
    }
  }

  @Test
  public void aRenewalCountsFromTheTryThatWinsLate() throws Exception {
    script = request -> request.startsWith("POST /v1/sessions ") ? grant(LEASE_MS, 500)
        : request.contains(":keepalive") ? afterResend(grant(LEASE_MS, 500)) : null;
    try (Holdfast client = connect()) {
      Hold hold = client.acquire("a");
      resent.get();
      expectLeaseFromFirstTry(hold);
    }
  }

  @Test
  public void anAcquireThatIsRejectedAfterAResendIsWithdrawn() throws Exception {
    String rejection = response(429, "{\"code\":\"limit-exceeded\",\"detail\":\"Too many claims.\"}");
    script = request -> !request.startsWith(ACQUIRE) ? null : tries.incrementAndGet() == 1 ? NO_RESPONSE : rejection;
    try (Holdfast client = quiet(connect())) {
      expect("limit-exceeded", expectThrows(HoldfastException.class, () -> client.acquire("a")).code());
      until(() -> node.requests.stream().anyMatch(each -> each.startsWith("DELETE /v1/claims/")));
    }
  }

  @Test
  public void callsInAndBehindHungBatchesMoveOn() throws Exception {
    try (Holdfast client = connect()) {
      client.acquire("a").close();
      quiet(client);
      String result = "{'status':200,'body':{'state':'held','fence':1,'resources':[{'lock':'a'}]}}";
      String results = ("{'results':" + Collections.nCopies(60, result) + "}").replace('\'', '"');
      script = request -> !request.startsWith("POST /v1/batch ") ? null
          : tries.incrementAndGet() <= 4 ? NO_RESPONSE : response(200, results);
      List<CompletableFuture<Hold>> holds = new ArrayList<>();
      for (int i = 0; i < 60; i++) {
        holds.add(client.acquireAsync(LockRequest.of("a")));
        Thread.sleep(i % 10 == 9 ? 20 : 0); // Fills more batches than may be in flight.
      }
      // A batch's own timeout is 6 s.
      CompletableFuture.allOf(holds.toArray(CompletableFuture<?>[]::new)).get(4, TimeUnit.SECONDS);
      expect(true, tries.get() > 0);
      script = request -> null;
      holds.forEach(each -> each.join().close());
    }
  }

  @Test
  public void aNamedHoldersAcquireIsNotResent() throws Exception {
    script = request -> request.startsWith(ACQUIRE) ? slowly(1_000, grant(60_000, 20_000)) : null;
    try (Holdfast client = quiet(Holdfast.builder().endpoints(node.url()).as("deploy").build())) {
      client.acquire("a").close();
      expect(1, tries.get());
    }
  }

  @Test
  public void noResendAtFirstOrAfterASlowResponse() throws Exception {
    script = request -> request.startsWith(READ) ? slowly(800, response(200, HOLDERS)) : null;
    try (Holdfast client = connect()) {
      client.holders("slow");
      client.holders("slow");
      expect(List.of(2, 1), List.of(tries.get(), node.connections.size()));
    }
  }

  private Holdfast connect() {
    return Holdfast.builder().endpoints(node.url()).build();
  }

  /** Reads until a response is prompt. */
  private static Holdfast quiet(Holdfast client) throws Exception {
    until(() -> {
      long begun = System.nanoTime();
      client.holders("a");
      return System.nanoTime() - begun < TimeUnit.MILLISECONDS.toNanos(100);
    });
    return client;
  }

  private void expectLeaseFromFirstTry(Hold hold) throws Exception {
    expect(true, hold.isValid());
    TimeUnit.NANOSECONDS.sleep(firstTryNanos.get() + TimeUnit.MILLISECONDS.toNanos(LEASE_MS + 5) - System.nanoTime());
    expect(false, hold.isValid());
    expectThrows(HoldfastException.class, hold::close);
  }

  private String respond(String request) {
    String scripted = script.apply(request);
    String usual = request.contains("/v1/locks/") ? response(200, HOLDERS) : grant(60_000, 20_000);
    return scripted != null ? scripted : usual;
  }

  /** Responds to the first try once the second has arrived, and never to another. */
  private String afterResend(String response) {
    if (tries.incrementAndGet() > 1) {
      resent.complete(null);
      return NO_RESPONSE;
    }
    firstTryNanos.set(System.nanoTime());
    resent.join();
    return response;
  }

  private String slowly(long ms, String response) {
    tries.incrementAndGet();
    LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(ms));
    return response;
  }

  private static String grant(int leaseMs, int renewAfterMs) {
    String body = "{'sessionRef':'0123456789abcdef','state':'held','fence':1,'resources':[{'lock':'a'}],"
        + "'leaseMs':" + leaseMs + ",'renewAfterMs':" + renewAfterMs + "}";
    return response(200, body.replace('\'', '"'));
  }
}
