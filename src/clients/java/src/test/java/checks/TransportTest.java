package checks;

import static checks.Checks.expect;
import static checks.Checks.expectThrows;
import static checks.MockNode.HANDSHAKE;
import static checks.MockNode.HOLDERS;
import static checks.MockNode.NODE;
import static checks.MockNode.THEN_CLOSE;
import static checks.MockNode.response;

import com.example.holdfast.Holdfast;
import com.example.holdfast.HoldfastException;
import com.example.holdfast.UnavailableException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedList;
import java.util.List;
import java.util.Locale;
import java.util.Queue;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** The client's HTTP, name resolution and tokens, against scripted servers. Needs {@code -Djdk.net.hosts.file}. */
public final class TransportTest {
  private static final String OK = response(200, HOLDERS);
  private static final String HEAD = "HTTP/1.1 200 OK\r\n" + NODE;

  @Rule
  public final Timeout timeout = Timeout.seconds(60);

  @Test
  public void followsAGatewaysOwnRedirect() throws Exception {
    try (MockNode node = new MockNode(request -> OK);
        MockNode gateway = new MockNode(
            request -> "HTTP/1.1 307 X\r\nLocation: " + node.url() + "\r\nContent-Length: 0\r\n\r\n");
        Holdfast client = connect(gateway.url())) {
      expect(7L, fence(client));
    }
  }

  @Test
  public void readsChunkedCloseDelimitedAndInterimResponses() throws Exception {
    String chunks = "1;x=y\r\n{\r\n" + Integer.toHexString(HOLDERS.length() - 1) + "\r\n" + HOLDERS.substring(1);
    for (String bytes : List.of(
        HEAD + "transfer-encoding: Chunked\r\n\r\n" + chunks + "\r\n0\r\nTrailer: 1\r\n\r\n",
        "HTTP/1.0 200 OK\r\n" + NODE + "\r\n" + HOLDERS + THEN_CLOSE,
        "HTTP/1.1 103 Early Hints\r\n\r\n" + OK)) {
      try (MockNode node = new MockNode(request -> bytes); Holdfast client = connect(node.url())) {
        expect(List.of(7L, 7L), List.of(fence(client), fence(client)));
      }
    }
  }

  @Test
  public void rejectsAResponseWhoseLengthIsAmbiguous() throws Exception {
    String length = "Content-Length: " + HOLDERS.length() + "\r\n";
    for (String headers : List.of(length + "Content-Length: 2\r\n", length + "Transfer-Encoding: chunked\r\n",
        length.replace(" ", " +"), length.replace(":", " :"), "Content-Length: 99999999999\r\n",
        "Transfer-Encoding: chunked\r\n", "X: " + "x".repeat(70_000) + "\r\n" + length)) {
      try (MockNode node = new MockNode(request -> HEAD + headers + "\r\n" + HOLDERS + "\r\n");
          Holdfast client = connect(node.url())) {
        String message = expectThrows(UnavailableException.class, () -> fence(client)).getMessage();
        expect(true, message.contains("is not a Holdfast node"));
      }
    }
  }

  @Test
  public void reusesAConnectionButNotAfterATruncatedResponseSurplusBytesOrAClose() throws Exception {
    String truncated = HEAD + "Content-Length: 9\r\n\r\n{}" + THEN_CLOSE;
    Queue<String> script = new LinkedList<>(List.of(OK, truncated, OK + response(200, "{}"), OK + THEN_CLOSE, OK));
    try (MockNode node = new MockNode(request -> script.remove()); Holdfast client = connect(node.url())) {
      expect(List.of(7L, 7L, 7L, 7L), List.of(fence(client), fence(client), fence(client), fence(client)));
      expect(4, node.connections.size());
    }
  }

  @Test
  public void triesEveryAddressOfANameThatHasAnUnderscore() throws Exception {
    setHost("locks_n1", "127.0.0.2", "127.0.0.1");
    try (MockNode node = new MockNode(request -> OK);
        Holdfast client = connect(" HTTP://Locks_N1:" + node.port() + "/v1/ ,,")) {
      expect(7L, fence(client));
    }
  }

  @Test
  public void leavesAnAddressOfANameThatHangsAfterItHasResponded() throws Exception {
    setHost("hang.test", "127.0.0.1", "127.0.0.2");
    AtomicReference<String> response = new AtomicReference<>(OK);
    try (MockNode first = new MockNode(request -> response.get());
        MockNode second = new MockNode("127.0.0.2", first.port(), request -> OK);
        Holdfast client = connect("hang.test:" + first.port())) {
      expect(List.of(7L, 7L), List.of(fence(client), fence(client)));
      response.set("");
      expect(7L, fence(client));
      expect(List.of(1, 1), List.of(first.connections.size(), second.requests.size()));
    }
  }

  @Test
  public void leavesAnAddressOfANameThatHasNoLeader() throws Exception {
    setHost("part.test", "127.0.0.1", "127.0.0.2");
    try (MockNode first = new MockNode(request -> response(503, "{\"code\":\"no-leader\"}"));
        MockNode second = new MockNode("127.0.0.2", first.port(), request -> OK);
        Holdfast client = connect("part.test:" + first.port())) {
      expect(7L, fence(client));
      expect(List.of(1, 1), List.of(first.requests.size(), second.requests.size()));
    }
  }

  @Test
  public void followsANameThatMovesAlthoughTheJVMCachesAddressesForever() throws Exception {
    setHost("move.test", "127.0.0.1");
    MockNode before = new MockNode(request -> OK);
    try (MockNode after = new MockNode("127.0.0.2", before.port(), request -> OK);
        Holdfast client = connect("move.test:" + before.port())) {
      fence(client);
      setHost("move.test", "127.0.0.2");
      before.close();
      fence(client);
      expect(1, after.requests.size());
    }
  }

  @Test
  public void connectsToTheLastAddressWhileTheNameDoesNotResolve() throws Exception {
    setHost("gone.test", "127.0.0.1");
    try (MockNode node = new MockNode(request -> OK + THEN_CLOSE);
        Holdfast client = connect("gone.test:" + node.port())) {
      fence(client);
      setHost("gone.test");
      Thread.sleep(250); // The client changes the name's spelling, and so misses the JVM's cache.
      expect(7L, fence(client));
    }
  }

  @Test
  public void callsTheTokenSupplierFirstAndAfterEach401AndKeepsTheLastTokenIfItFails() throws Exception {
    AtomicReference<String> valid = new AtomicReference<>("hft_1");
    Queue<String> tokens = new LinkedList<>(List.of("hft_1", "hft_2", "hft_2"));
    String rejection = response(401, "{\"code\":\"unauthenticated\"}");
    try (MockNode node = new MockNode(request -> request.contains(valid.get()) ? OK : rejection);
        Holdfast client = Holdfast.builder().endpoints(node.url()).tokenSupplier(tokens::remove).build()) {
      expect(List.of(7L, 7L, 2), List.of(fence(client), fence(client), tokens.size()));
      valid.set("hft_2");
      expect(List.of(7L, 4), List.of(fence(client), node.requests.size()));
      valid.set("hft_3");
      expectThrows(HoldfastException.class, () -> fence(client)); // The supplier returns the same token.
      expectThrows(HoldfastException.class, () -> fence(client)); // The supplier throws.
      valid.set("hft_2");
      expect(List.of(7L, 7), List.of(fence(client), node.requests.size()));
    }
  }

  @Test
  public void sendsNoPlainHTTPIfItHasATokenAndAnEndpointWithoutASchemeHasNoTLS() throws Exception {
    try (MockNode node = new MockNode(request -> request.equals(HANDSHAKE) ? response(400, "") : OK);
        Holdfast client = Holdfast.builder().endpoints("127.0.0.1:" + node.port()).token("hft_secret").build()) {
      expectThrows(UnavailableException.class, () -> fence(client));
      expect(true, node.requests.stream().allMatch(HANDSHAKE::equals));
    }
  }

  private static Holdfast connect(String endpoints) {
    return Holdfast.builder().endpoints(endpoints).timeout(Duration.ofSeconds(25)).build();
  }

  private static long fence(Holdfast client) throws InterruptedException {
    return client.holders("a").get(0).fence();
  }

  /** Lists every spelling, because unlike DNS and glibc, the JDK matches its hosts file case-sensitively. */
  private static void setHost(String name, String... addresses) throws Exception {
    List<String> spellings = List.of("");
    for (String letter : name.split("")) {
      spellings = spellings.stream()
          .flatMap(start -> Stream.of(start + letter, start + letter.toUpperCase(Locale.ROOT)))
          .distinct()
          .collect(Collectors.toList());
    }
    String names = String.join(" ", spellings);
    List<String> lines = Stream.of(addresses).map(address -> address + " " + names).collect(Collectors.toList());
    Files.write(Path.of(System.getProperty("jdk.net.hosts.file")), lines);
  }
}
