import static java.nio.charset.StandardCharsets.UTF_8;

import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.Names;
import com.example.holdfast.fencing.FencingException;
import com.example.holdfast.fencing.FencingGuard;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.locks.Lock;

/** Whole programs that java.test.ts runs, selected by the first argument. None of them calls System.exit. */
final class Programs {
  private Programs() {}

  public static void main(String[] args) throws Exception {
    Holdfast client = Holdfast.create();
    switch (args[0]) {
      case "names":
        Arrays.stream(args).skip(1).map(text -> new String(Base64.getDecoder().decode(text), UTF_8))
            .map(Names::of).forEach(System.out::println);
        break;
      case "unclosed":
        client.acquire("app/unclosed").close();
        break;
      case "signed":
        checkSigned(client, FencingGuard.inMemory().signedBy(Files.readString(Path.of(args[1]))));
        break;
      default:
        holdUntilShutdown(client);
    }
  }

  private static void checkSigned(Holdfast client, FencingGuard guard) throws InterruptedException {
    try (Hold hold = client.acquire("app/signed")) {
      String signed = hold.signedSequencers().get("app/signed");
      String forged = signed.substring(0, signed.lastIndexOf('.') + 1) + "A".repeat(86);
      for (String sequencer : List.of(signed, forged, hold.sequencer())) {
        try {
          System.out.println(guard.use("app/signed", sequencer, () -> "admitted"));
        } catch (FencingException e) {
          System.out.println(e.code());
        }
      }
    }
  }

  private static void holdUntilShutdown(Holdfast client) throws InterruptedException {
    Hold hold = client.acquire("app/hook");
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      Lock last = client.getLock("app/last");
      last.lock();
      hold.writeNote("stopped");
      hold.close();
      client.close();
    }));
    System.out.println("held");
    Thread.sleep(Long.MAX_VALUE);
  }
}
