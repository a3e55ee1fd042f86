package com.example.holdfast;

import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.util.Base64;
import java.util.List;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.TemporaryFolder;

/** Tests how an unreadable CA is reported. It needs no cluster. */
public final class TrustedCaTest {
  private static final String NOT_X509 = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";

  @Rule public final TemporaryFolder folder = new TemporaryFolder();

  @Test
  public void rejectsACaThatIsCommentedOut() throws IOException, GeneralSecurityException {
    TrustManagerFactory system = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    system.init((KeyStore) null);
    byte[] root = ((X509TrustManager) system.getTrustManagers()[0]).getAcceptedIssuers()[0].getEncoded();
    String pem = NOT_X509.replace("AAAA", Base64.getMimeEncoder().encodeToString(root));
    Path file = Files.writeString(folder.newFile().toPath(), pem);
    Holdfast.builder().ca(file).build().close();

    Files.writeString(file, pem.replaceAll("(?m)^", "# "));

    assertThrows(IllegalArgumentException.class, () -> Holdfast.builder().ca(file).build());
  }

  @Test
  public void namesTheFileOfAnUnreadableCa() throws IOException {
    Path file = folder.newFile().toPath();
    String key = NOT_X509.replace("CERTIFICATE", "PRIVATE KEY");
    for (String text : List.of("", NOT_X509, NOT_X509.substring(0, 32), key)) {
      Files.writeString(file, text);

      Exception error = assertThrows(IllegalArgumentException.class, () -> Holdfast.builder().ca(file).build());

      assertTrue(error.getMessage(), error.getMessage().startsWith("Cannot read the CA file " + file));
    }
  }
}
