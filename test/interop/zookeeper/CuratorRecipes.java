import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderSelector;
import org.apache.curator.framework.recipes.leader.LeaderSelectorListenerAdapter;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessMultiLock;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreMutex;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.retry.RetryNTimes;

/** Curator's own recipes, unchanged. Prints what came out, in the same words with every server: CuratorRecipes HOSTS. */
class CuratorRecipes {
  static String hosts;

  static CuratorFramework client() throws Exception {
    var client = CuratorFrameworkFactory.newClient(hosts, 8000, 5000, new RetryNTimes(10, 300));
    client.start();
    client.blockUntilConnected();
    return client;
  }

  interface Recipe {
    InterProcessLock of(CuratorFramework client) throws Exception;
  }

  static void race(String title, Recipe recipe) throws Exception {
    var inside = new AtomicInteger();
    var most = new AtomicInteger();
    var done = new AtomicInteger();
    Callable<Void> worker = () -> {
      try (var client = client()) {
        var lock = recipe.of(client);
        for (int round = 0; round < 5; round++) {
          if (!lock.acquire(60, TimeUnit.SECONDS)) throw new IllegalStateException("not in time");
          most.accumulateAndGet(inside.incrementAndGet(), Math::max);
          Thread.sleep(20);
          inside.decrementAndGet();
          done.incrementAndGet();
          lock.release();
        }
      }
      return null;
    };
    ExecutorService threads = Executors.newFixedThreadPool(4);
    List<Future<Void>> ended = threads.invokeAll(IntStream.range(0, 4).mapToObj(i -> worker).toList());
    for (var one : ended) one.get();
    threads.shutdown();
    System.out.println(title + ": " + done + " rounds, at most " + most + " inside");
  }

  static boolean tries(InterProcessLock lock) throws Exception {
    return lock.acquire(1, TimeUnit.SECONDS);
  }

  public static void main(String[] args) throws Exception {
    hosts = args[0];
    race("InterProcessMutex", client -> new InterProcessMutex(client, "/c/mutex"));
    race("InterProcessSemaphoreMutex", client -> new InterProcessSemaphoreMutex(client, "/c/semaphore-mutex"));
    try (var one = client(); var two = client()) {
      var mine = new InterProcessMutex(one, "/c/busy");
      var other = new InterProcessMutex(two, "/c/busy");
      mine.acquire();
      mine.acquire();
      System.out.println("taken twice: " + mine.isAcquiredInThisProcess() + ", other: " + tries(other));
      mine.release();
      System.out.println("released once, other: " + tries(other));
      mine.release();
      System.out.println("released twice, other: " + tries(other) + ", who waits: " + mine.getParticipantNodes().size());
      other.release();

      var here = new InterProcessReadWriteLock(one, "/c/rw");
      var there = new InterProcessReadWriteLock(two, "/c/rw");
      System.out.println("readers: " + tries(here.readLock()) + " " + tries(there.readLock()));
      here.readLock().release();
      System.out.println("writer: " + tries(here.writeLock()));
      there.readLock().release();
      System.out.println("writer: " + tries(here.writeLock()) + ", reader: " + tries(there.readLock()));
      here.writeLock().release();

      var semaphore = new InterProcessSemaphoreV2(one, "/c/semaphore", 2);
      var leases = semaphore.acquire(2, 10, TimeUnit.SECONDS);
      System.out.println("leases: " + leases.size() + ", a third: " + (semaphore.acquire(1, TimeUnit.SECONDS) != null));
      semaphore.returnLease(leases.iterator().next());
      System.out.println("after one came back: " + (semaphore.acquire(10, TimeUnit.SECONDS) != null));

      var several = new InterProcessMultiLock(one, List.of("/c/several/a", "/c/several/b"));
      System.out.println("several: " + tries(several) + ", one of them: " + tries(new InterProcessMutex(two, "/c/several/b")));
      several.release();

      var first = new LeaderLatch(one, "/c/latch", "first");
      var second = new LeaderLatch(two, "/c/latch", "second");
      first.start();
      first.await();
      second.start();
      while (second.getParticipants().size() < 2) Thread.sleep(50);
      System.out.println("leader: " + second.getLeader().getId() + ", second: " + second.hasLeadership());
      first.close();
      second.await();
      System.out.println("then: " + second.getLeader().getId());
      second.close();

      var led = new AtomicInteger();
      var selector = new LeaderSelector(one, "/c/selector", new LeaderSelectorListenerAdapter() {
        @Override
        public void takeLeadership(CuratorFramework client) {
          led.incrementAndGet();
        }
      });
      selector.start();
      while (led.get() == 0) Thread.sleep(50);
      System.out.println("LeaderSelector: " + led);
      selector.close();
    }
    System.exit(0);
  }
}
