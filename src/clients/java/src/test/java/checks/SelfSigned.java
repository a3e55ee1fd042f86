package checks;

import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;

/** A certificate for a {@link MockNode} at 127.0.0.1. */
final class SelfSigned {
  final Path ca;
  final SSLContext server = SSLContext.getInstance("TLS");

  SelfSigned(Path folder) throws Exception {
    String options = "-genkeypair -alias n -keyalg EC -dname CN=n -ext san=ip:127.0.0.1 -keystore s -storepass secret";
    List<String> command = new ArrayList<>(List.of(options.split(" ")));
    command.add("-J-XX:TieredStopAtLevel=1");
    command.add(0, Path.of(System.getProperty("java.home"), "bin", "keytool").toString());
    Checks.expect(0, new ProcessBuilder(command).directory(folder.toFile()).start().waitFor());
    KeyStore store = KeyStore.getInstance(folder.resolve("s").toFile(), "secret".toCharArray());
    KeyManagerFactory keys = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    keys.init(store, "secret".toCharArray());
    server.init(keys.getKeyManagers(), null, null);
    String body = Base64.getMimeEncoder().encodeToString(store.getCertificate("n").getEncoded());
    String pem = "-----BEGIN CERTIFICATE-----\n" + body + "\n-----END CERTIFICATE-----\n";
    ca = Files.writeString(folder.resolve("ca.crt"), pem);
  }
}
