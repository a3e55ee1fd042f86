package checks;

import com.example.holdfast.Holdfast;
import com.example.holdfast.HoldfastBuilder;
import com.example.holdfast.testing.TestCluster;
import org.junit.After;
import org.junit.BeforeClass;
import org.junit.Rule;
import org.junit.rules.Timeout;

/** Gives each test its own thread and client. All tests share one node. */
public abstract class WithCluster {
  static TestCluster cluster;

  /** Detects a hang. It is not a limit on speed. */
  @Rule
  public final Timeout timeout = Timeout.seconds(60);

  final Holdfast client = cluster.client();

  @BeforeClass
  public static void startCluster() throws Exception {
    if (cluster == null) {
      cluster = TestCluster.start();
      Runtime.getRuntime().addShutdownHook(new Thread(cluster::close));
      try (Holdfast first = cluster.client()) { // Keeps the JVM's warm-up out of the tests with short timeouts.
        first.acquire(Checks.uniqueName()).close();
      }
    }
  }

  @After
  public void closeClient() {
    client.close();
  }

  static HoldfastBuilder builder() {
    return Holdfast.builder().endpoints(cluster.endpoint());
  }
}
