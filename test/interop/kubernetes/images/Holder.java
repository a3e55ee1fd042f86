import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;

/** Holds a lock, and exits if it is lost. */
class Holder {
  public static void main(String[] args) throws InterruptedException {
    try (Holdfast holdfast = Holdfast.create(); Hold hold = holdfast.acquire("cron/java").interruptOnLoss()) {
      System.out.println("holding " + hold.fence());
      Thread.sleep(Long.MAX_VALUE);
    }
  }
}
