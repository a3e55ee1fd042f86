import java.util.Scanner;
import java.util.concurrent.CountDownLatch;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.framework.state.SessionConnectionStateErrorPolicy;
import org.apache.curator.retry.RetryForever;

/** Clients of ZooKeeper, which keep working while SUSPENDED. See ../testbed/holders.ts for the protocol. */
final class CuratorHolders {
  private static final String ENDPOINTS = System.getenv("HOLDFAST_ENDPOINTS");
  private static CuratorFramework probeClient;

  static {
    if (ENDPOINTS.startsWith("https:")) {
      System.setProperty("zookeeper.client.secure", "true");
      System.setProperty("zookeeper.clientCnxnSocket", "org.apache.zookeeper.ClientCnxnSocketNetty");
      System.setProperty("zookeeper.ssl.trustStore.location", System.getenv("HOLDFAST_CA"));
      System.setProperty("zookeeper.ssl.trustStore.type", "PEM");
    }
  }

  public static void main(String[] args) {
    for (Scanner input = new Scanner(System.in); input.hasNext(); ) {
      String command = input.next();
      String name = input.next();
      if (command.equals("ping")) {
        System.out.println("pong " + name);
      } else {
        new Thread(() -> handle(command, name)).start();
      }
    }
    Runtime.getRuntime().halt(0);
  }

  private static void handle(String command, String name) {
    try {
      if (command.equals("hold")) {
        hold(name);
      } else if (command.equals("elect")) {
        elect(name);
      } else {
        acquire(probeClient(), name).release();
      }
    } catch (Exception e) {
      System.out.println("error " + name + " " + e);
    }
  }

  private static void hold(String name) throws Exception {
    CuratorFramework client = connect();
    CountDownLatch lost = new CountDownLatch(1);
    client.getConnectionStateListenable().addListener((source, state) -> {
      if (state == ConnectionState.LOST) {
        lost.countDown();
      }
    });
    InterProcessMutex mutex = acquire(client, name);
    lost.await();
    System.out.println("lost " + name + " the connection state is LOST");
    mutex.release();
  }

  private static void elect(String name) throws Exception {
    LeaderLatch latch = new LeaderLatch(connect(), "/" + name);
    latch.addListener(new LeaderLatchListener() {
      @Override
      public void isLeader() {
        System.out.println("held " + name);
      }

      @Override
      public void notLeader() {
        System.out.println("lost " + name + " the latch is no longer the leader");
      }
    });
    latch.start();
  }

  private static InterProcessMutex acquire(CuratorFramework client, String name) throws Exception {
    InterProcessMutex mutex = new InterProcessMutex(client, "/" + name);
    mutex.acquire();
    System.out.println("held " + name);
    return mutex;
  }

  private static synchronized CuratorFramework probeClient() {
    if (probeClient == null) {
      probeClient = connect();
    }
    return probeClient;
  }

  private static CuratorFramework connect() {
    CuratorFramework client = CuratorFrameworkFactory.builder()
        .connectString(ENDPOINTS.replaceAll("https?://", ""))
        .sessionTimeoutMs(15_000)
        .ensembleTracker(false)
        .connectionStateErrorPolicy(new SessionConnectionStateErrorPolicy())
        .retryPolicy(new RetryForever(200))
        .build();
    client.start();
    return client;
  }
}
