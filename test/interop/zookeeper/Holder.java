import java.util.Scanner;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderSelector;
import org.apache.curator.framework.recipes.leader.LeaderSelectorListenerAdapter;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.retry.RetryOneTime;
import org.apache.zookeeper.recipes.leader.LeaderElectionSupport;
import org.apache.zookeeper.recipes.lock.WriteLock;

/** Holds a lock, by default /RECIPE, until a line of input arrives: Holder HOSTS RECIPE [NAME]. */
class Holder {
  public static void main(String[] args) throws Exception {
    var client = CuratorFrameworkFactory.newClient(args[0], new RetryOneTime(100));
    client.start();
    client.blockUntilConnected();
    var zooKeeper = client.getZookeeperClient().getZooKeeper();
    var path = "/" + args[args.length - 1];
    client.create().orSetData().forPath(path);
    switch (args[1]) {
      case "WriteLock" -> {
        var lock = new WriteLock(zooKeeper, path, null);
        // The recipe sets no watch if its predecessor vanishes between two of its requests.
        while (!lock.lock()) {
          System.out.println("waiting");
          Thread.sleep(100);
        }
        System.out.println("held");
      }
      case "LeaderElectionSupport" -> {
        var election = new LeaderElectionSupport();
        election.setZooKeeper(zooKeeper);
        election.setRootNodeName(path);
        election.setHostName("host");
        election.addListener(event -> {
          if (event == LeaderElectionSupport.EventType.READY_COMPLETE) System.out.println("waiting");
          if (event == LeaderElectionSupport.EventType.ELECTED_COMPLETE) System.out.println("held");
        });
        election.start();
      }
      case "InterProcessMutex" -> {
        new InterProcessMutex(client, path).acquire();
        System.out.println("held");
      }
      case "InterProcessReadWriteLock" -> {
        new InterProcessReadWriteLock(client, path).writeLock().acquire();
        System.out.println("held");
      }
      case "LeaderLatch" -> {
        var latch = new LeaderLatch(client, path);
        latch.start();
        latch.await();
        System.out.println("held");
      }
      case "LeaderSelector" -> new LeaderSelector(client, path, new LeaderSelectorListenerAdapter() {
        @Override
        public void takeLeadership(CuratorFramework leader) throws InterruptedException {
          System.out.println("held");
          Thread.currentThread().join();
        }
      }).start();
      default -> {
        var lock = new InterProcessReadWriteLock(client, path);
        while (!lock.writeLock().acquire(1, TimeUnit.SECONDS)) System.out.println("waiting");
        lock.readLock().acquire();
        lock.writeLock().release();
        System.out.println("held");
      }
    }
    new Scanner(System.in).nextLine();
    client.close();
    System.exit(0);
  }
}
