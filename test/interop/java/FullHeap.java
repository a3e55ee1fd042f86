import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import java.time.Duration;

/** Keeps the heap full until the holder is interrupted, and then uses the client again. */
final class FullHeap {
  private static Object[] ballast;

  private FullHeap() {}

  public static void main(String[] args) throws Exception {
    try (Holdfast client = Holdfast.builder().ttl(Duration.ofSeconds(6)).timeout(Duration.ofSeconds(30)).build()) {
      Hold hold = client.acquire("app/heap").interruptOnLoss();
      fillUntilInterrupted();
      System.out.println("interrupted, valid: " + hold.isValid());
      System.out.println(hold.lost().join().code());
      System.out.println("valid again: " + client.acquire("app/after-heap").isValid());
    }
  }

  private static void fillUntilInterrupted() {
    for (int size = 1 << 16; !Thread.interrupted(); ) {
      try {
        Object[] next = new Object[size];
        next[0] = ballast;
        ballast = next;
      } catch (OutOfMemoryError e) {
        size = Math.max(1, size / 4);
      }
    }
    ballast = null;
  }
}
