// java -cp holdfast-client-0.8.0.jar Nightly.java
import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;

class Nightly {
  public static void main(String[] args) throws InterruptedException {
    try (Holdfast holdfast = Holdfast.create(); Hold hold = holdfast.acquire("nightly").interruptOnLoss()) {
      System.out.println("held, fence " + hold.fence());
      Thread.sleep(300); // the work
    }
  }
}
