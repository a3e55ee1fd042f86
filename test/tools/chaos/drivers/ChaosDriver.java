import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.JsonLines;
import com.example.holdfast.LockLostException;
import com.example.holdfast.LockRequest;
import com.example.holdfast.NotAcquiredException;
import com.example.holdfast.Resource;
import com.example.holdfast.UnavailableException;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Random;

/** A program for `npm run chaos` that uses src/clients/java. It does what driver.py does. */
final class ChaosDriver {
  private static final Random RANDOM = new Random();

  private ChaosDriver() {}

  public static void main(String[] args) throws IOException, InterruptedException {
    try (Holdfast client = Holdfast.builder().ttl(Duration.ofMillis(Long.parseLong(args[0]))).label("java").build()) {
      for (boolean hasInput = true; hasInput; Thread.sleep(RANDOM.nextInt(50))) {
        String name = args[1 + RANDOM.nextInt(args.length - 1)];
        boolean isShared = RANDOM.nextInt(3) == 0;
        LockRequest request = LockRequest.of(isShared ? Resource.shared(name) : Resource.lock(name));
        try (Hold hold = client.acquire(request.waitAtMost(Duration.ofSeconds(2)))) {
          hasInput = work(hold, Map.of("name", name, "mode", isShared ? "shared" : "exclusive", "fence", hold.fence()));
        } catch (NotAcquiredException | LockLostException | UnavailableException expected) {
          // The faults cause these. Any other exception fails the run.
        }
      }
    }
  }

  /** Returns false at the end of the input. */
  private static boolean work(Hold hold, Map<String, ?> grant) throws IOException, InterruptedException {
    Object read = null;
    double begun = now();
    double held = begun;
    for (int left = 1 + RANDOM.nextInt(6); left > 0; left--) {
      double checked = now();
      if (!hold.isValid()) {
        break;
      }
      held = checked;
      Map<String, Object> use = new HashMap<>(grant);
      use.put("read", read);
      JsonLines.write(Map.of("use", use));
      Map<?, ?> response = JsonLines.read();
      if (response == null) {
        return false;
      }
      read = read == null ? response.get("value") : null;
      Thread.sleep(RANDOM.nextInt(20));
    }
    if (held > begun) { // Otherwise the hold was lost before its first check.
      Map<String, Object> interval = new HashMap<>(grant);
      interval.putAll(Map.of("from", begun, "to", held));
      JsonLines.write(Map.of("held", interval));
    }
    return true;
  }

  /** Reads the clock that all processes of this machine share, in milliseconds: on Linux, CLOCK_MONOTONIC. */
  private static double now() {
    return System.nanoTime() / 1e6;
  }
}
