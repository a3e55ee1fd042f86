import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;

/** Holds its own lock while it waits for the gate. Fails if it loses the lock. */
public class Worker {
  public static void main(String[] args) throws Exception {
    try (Holdfast holdfast = Holdfast.builder().timeout(java.time.Duration.ofMinutes(2)).build();
        Hold own = holdfast.acquire("app/java");
        Hold gate = holdfast.acquire("app/gate")) {
      own.check();
      gate.check();
    }
  }
}
