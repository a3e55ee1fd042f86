package checks;

import static checks.Checks.expect;
import static checks.Checks.until;

import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** Keepalives and their connections, against scripted servers. */
public final class KeepAliveTest {
  private static final String NO_LEADER = MockNode.response(503, "{\"code\":\"no-leader\",\"detail\":\"No leader.\"}");

  @Rule
  public final Timeout timeout = Timeout.seconds(60);

  private volatile int keepAliveNodes = 3;
  private volatile int leaseMs = 60_000;
  /** The node reports that it is the only member, so its address is not shared. */
  private volatile boolean isOnlyMember;

  /** Grants every request. */
  private final class Node implements AutoCloseable {
    final AtomicInteger renewals = new AtomicInteger();
    final MockNode mock = new MockNode(this::respond);
    /** Replaces the response to keepalives. */
    volatile String failure;

    Node() throws IOException {}

    private String respond(String request) {
      if (request.contains(":keepalive") && request.contains("Holdfast-Pass-On")) {
        renewals.incrementAndGet();
        if (failure != null) {
          return failure;
        }
      }
      String body = "{'sessionRef':'s','state':'held','fence':1,'resources':[{'lock':'a'}],"
          + "'renewAfterMs':20,'leaseMs':" + leaseMs + ",'keepAliveNodes':" + keepAliveNodes + "}";
      if (isOnlyMember && request.startsWith("GET /v1/cluster ")) {
        body = "{'leader':'n1','members':[{'id':'n1'}]}";
      }
      String headers = "Holdfast-Node: n" + mock.port() + "\r\nHoldfast-Cluster: c\r\n";
      return MockNode.response(200, body.replace('\'', '"')).replace(MockNode.NODE, headers);
    }

    long countOpen() {
      return mock.connections.stream().filter(each -> !each.isClosed()).count();
    }

    void awaitRenewals(int count) throws Exception {
      int before = renewals.get();
      until(() -> renewals.get() >= before + count);
    }

    @Override
    public void close() throws IOException {
      mock.close();
    }
  }

  @Test
  public void renewsThroughAFailoverWithoutANewConnection() throws Exception {
    try (Node a = new Node(); Node b = new Node(); Node c = new Node(); Holdfast client = connect(a, b, c)) {
      client.acquire("a");
      for (Node each : List.of(a, b, c)) {
        each.awaitRenewals(2);
      }
      int before = b.mock.connections.size() + c.mock.connections.size();
      a.mock.close();
      b.awaitRenewals(3);
      expect(before, b.mock.connections.size() + c.mock.connections.size());

      long open = b.countOpen() + c.countOpen();
      keepAliveNodes = 1;
      until(() -> b.countOpen() + c.countOpen() < open);
    }
  }

  @Test
  public void capsItsHedgesAndExplainsTheLapse() throws Exception {
    leaseMs = 4_000;
    try (Node node = new Node(); Holdfast client = connect(node)) {
      Hold hold = client.acquire("a");
      node.awaitRenewals(2);
      int before = node.mock.connections.size();
      node.failure = "";
      until(() -> node.mock.connections.size() >= before + 3 && node.countOpen() == 3);

      String message = hold.lost().toCompletableFuture().get().getMessage();
      expect(true, message.contains(" s ago; tried " + node.mock.url() + " (no response); the client was "));
      until(() -> node.countOpen() == 0);
    }
  }

  @Test
  public void retriesARejectedKeepAliveOnItsConnection() throws Exception {
    isOnlyMember = true;
    for (String failure : List.of(NO_LEADER, "HTTP/1.1 502 X\r\nContent-Length: 0\r\n\r\n")) {
      try (Node node = new Node(); Holdfast client = connect(node)) {
        client.acquire("a");
        node.awaitRenewals(3);
        int before = node.mock.connections.size();
        node.failure = failure;
        node.awaitRenewals(4);
        expect(before, node.mock.connections.size());
      }
    }
  }

  @Test
  public void rotatesASharedAddressWithoutALeaderButNotForEveryRetry() throws Exception {
    try (Node node = new Node(); Holdfast client = connect(node)) {
      client.acquire("a");
      node.awaitRenewals(3);
      int before = node.mock.connections.size();
      node.failure = NO_LEADER;
      node.awaitRenewals(5);
      int added = node.mock.connections.size() - before;
      expect(true, added == 2 || added == 3); // The third follows after a second.
    }
  }

  private static Holdfast connect(Node... nodes) {
    return Holdfast.builder().endpoints(Stream.of(nodes).map(each -> each.mock.url()).toArray(String[]::new)).build();
  }
}
