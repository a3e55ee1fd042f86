package checks;

import static checks.Checks.expect;
import static checks.Checks.until;

import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.HoldfastBuilder;
import com.example.holdfast.LockEvent;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.channels.Pipe;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.logging.Logger;
import org.junit.After;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.TemporaryFolder;
import org.junit.rules.Timeout;

/** Nothing that blocks may keep a client from renewing its lease, or from reporting a loss. */
public final class BlockingTest {
  private static final Logger LOG = Logger.getLogger("com.example.holdfast");

  @Rule
  public final Timeout timeout = Timeout.seconds(60);
  @Rule
  public final TemporaryFolder folder = new TemporaryFolder();

  private final Pipe pipe = Pipe.open();
  private MockNode node = new MockNode(this::respond);
  private final HoldfastBuilder builder = Holdfast.builder().endpoints(node.url());
  private volatile int leaseMs = 60_000;
  private volatile boolean isExpired;
  private volatile boolean rejectsOldToken;

  public BlockingTest() throws IOException {}

  @After
  public void unblock() throws IOException {
    LOG.setFilter(null);
    pipe.source().close();
    pipe.sink().close();
    node.close();
  }

  @Test
  public void renewsWhileTheTokenFileBlocksAndReadsItsReplacement() throws Exception {
    Path file = Files.writeString(folder.newFile().toPath(), "old");
    try (Holdfast client = builder.tokenFile(file).build()) {
      client.acquire("a");
      try (RandomAccessFile fifo = replaceWithFifo(file)) {
        awaitRenewals("old");
        Files.delete(file);
        Files.writeString(file, "new");
        awaitRenewals("new");
        fifo.write('\n');
      }
    }
  }

  @Test
  public void connectsWhileTheCaFileBlocks() throws Exception {
    SelfSigned tls = new SelfSigned(folder.getRoot().toPath());
    node.close();
    node = new MockNode(tls, this::respond);
    try (Holdfast client = builder.endpoints(node.url()).ca(tls.ca).build()) {
      try (RandomAccessFile fifo = replaceWithFifo(tls.ca)) {
        client.acquire("a");
        awaitRenewals("");
        fifo.write('\n');
      }
    }
  }

  @Test
  public void reconnectsWhileNameLookupsBlock() throws Exception {
    Path hosts = Files.writeString(Path.of(System.getProperty("jdk.net.hosts.file")), "127.0.0.1 blocked.test\n");
    try (Holdfast client = builder.endpoints("http://blocked.test:" + node.port()).build()) {
      client.acquire("a");
      try (RandomAccessFile fifo = replaceWithFifo(hosts)) {
        Thread.sleep(200); // The client bypasses the JVM's cache only this often.
        node.disconnect();
        awaitRenewals("");
        fifo.write('\n');
      } finally {
        Files.delete(hosts);
        Files.createFile(hosts);
      }
    }
  }

  @Test
  public void callsAFailedTokenSupplierAgainWhileTheLogBlocks() throws Exception {
    LOG.setFilter(record -> block());
    leaseMs = 9_000; // Shorter than the limit on a call of the supplier.
    Iterator<String> tokens = List.of("old", "not a token", "new").iterator();
    try (Holdfast client = builder.tokenSupplier(tokens::next).build()) {
      Hold hold = client.acquire("a");
      rejectsOldToken = true;
      awaitRenewals("new");
      pipe.source().close();
      hold.close();
    }
  }

  @Test
  public void reportsEveryLossWhileTheLogAndListenersBlock() throws Exception {
    LOG.setFilter(record -> block());
    CountDownLatch reports = new CountDownLatch(4);
    Runnable report = () -> {
      reports.countDown();
      block();
    };
    builder.stateListener(state -> block()).listener(event -> {
      if (event.kind() == LockEvent.Kind.LOST) {
        report.run();
      }
    });
    try (Holdfast client = builder.build()) {
      for (Hold hold : List.of(client.acquire("a"), client.acquire("b"))) {
        hold.lost().thenRun(report);
      }
      isExpired = true;
      reports.await();
      pipe.source().close();
    }
  }

  private String respond(String request) {
    if (isExpired) {
      return MockNode.response(410, "{\"code\":\"session-expired\"}");
    } else if (rejectsOldToken && request.contains("Token: old")) {
      return MockNode.response(401, "{\"code\":\"unauthenticated\"}");
    }
    return MockNode.grant(leaseMs);
  }

  private void awaitRenewals(String token) throws Exception {
    node.requests.clear();
    until(() -> node.requests.stream().filter(each -> each.matches("(?s).*:keepalive.* " + token + ".*")).count() > 3);
  }

  /** Writes to a full pipe until the test ends. */
  private boolean block() {
    try {
      return pipe.sink().write(ByteBuffer.allocate(1 << 21)) < 0;
    } catch (IOException e) {
      return false;
    }
  }

  /** Readers block until the result is closed. */
  private static RandomAccessFile replaceWithFifo(Path file) throws Exception {
    Files.delete(file);
    expect(0, new ProcessBuilder("mkfifo", file.toString()).start().waitFor());
    return new RandomAccessFile(file.toFile(), "rw");
  }
}
