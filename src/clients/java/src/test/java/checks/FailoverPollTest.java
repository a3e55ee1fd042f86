package checks;

import static checks.Checks.expect;

import com.example.holdfast.Holdfast;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.junit.Test;

/** The long poll that watches slow requests for a failover, against scripted servers. */
public final class FailoverPollTest {
  private static final int CALLS = 4;
  private static final String VIEW = "{'clusterId':'c','term':1,'leader':'n1','members':[{'id':'n1'}]}";

  private final AtomicInteger polls = new AtomicInteger();

  @Test(timeout = 60_000)
  public void isSharedByConsecutiveSlowRequests() throws Exception {
    try (MockNode a = new MockNode(request -> respond("n1", request));
        MockNode b = new MockNode(request -> respond("n2", request));
        Holdfast client = Holdfast.builder().endpoints(a.url(), b.url()).timeout(Duration.ofSeconds(20)).build()) {
      while (polls.get() == 0) { // The poll gets a connection once a response is overdue.
        client.holders("a");
      }
      for (int i = 1; i < CALLS; i++) {
        client.holders("a");
      }
      expect(true, polls.get() < CALLS); // A stall of this process may end one.
    }
  }

  private String respond(String node, String request) {
    if (request.contains("afterTerm")) {
      polls.incrementAndGet();
      return "";
    }
    boolean isCall = request.contains("/v1/locks");
    if (isCall) {
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(polls.get() == 0 ? 5_500 : 400));
    }
    return MockNode.response(200, isCall ? MockNode.HOLDERS : VIEW.replace('\'', '"'))
        .replace(MockNode.NODE, "Holdfast-Node: " + node + "\r\nHoldfast-Term: 1\r\n");
  }
}
