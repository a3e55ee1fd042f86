import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.LockLostException;
import java.util.Scanner;

/** Clients of the Java library. See ../testbed/holders.ts for the protocol. */
final class Holders {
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
      Holdfast client = Holdfast.create();
      if (command.equals("elect")) {
        client.elect(name, "", term -> work(name, term));
      } else {
        try (Hold hold = client.acquire(name)) {
          work(name, hold);
        }
      }
    } catch (LockLostException e) {
      // Printed by work.
    } catch (Exception e) {
      System.out.println("error " + name + " " + e);
    }
  }

  private static void work(String name, Hold hold) {
    System.out.println("held " + name);
    LockLostException loss = hold.lost().join();
    System.out.println("lost " + name + " " + loss.getMessage());
    hold.check();
  }
}
