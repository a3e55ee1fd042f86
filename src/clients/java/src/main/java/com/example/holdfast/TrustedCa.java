package com.example.holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** Trusts the CAs in PEM text or a file, or else the system's. Every handshake reads the file, so it can be rotated. */
final class TrustedCa implements X509TrustManager {
  private static final Pattern PEM_BLOCK =
      Pattern.compile("-----BEGIN ((?:TRUSTED |X509 )?CERTIFICATE)-----([^-]*)-----END \\1-----");
  /** An escaped line break does not end it, because it may be within a certificate. */
  private static final Pattern COMMENT = Pattern.compile("#[^\\r\\n]*");
  private static final Pattern SPACING = Pattern.compile("\\\\+[nr]|[\\s\\xa0]");
  private static final Pattern BASE64 = Pattern.compile("[A-Za-z0-9+/=]+");

  private final Path file;
  private final String pem;
  private final BackgroundRead reads;
  private volatile X509TrustManager current;

  private TrustedCa(Path file, String pem, Threads threads) {
    this.pem = pem;
    this.file = file;
    reads = new BackgroundRead(threads.workers);
  }

  /** The file and text may be null. The system's CAs are slow to load, so that waits for the first handshake. */
  static SSLContext createContext(Path file, String pem, Threads threads) {
    try {
      TrustedCa trust = new TrustedCa(file, pem, threads);
      if (file != null || pem != null) {
        trust.load();
      }
      SSLContext context = SSLContext.getInstance("TLS");
      context.init(null, new TrustManager[] {trust}, null);
      return context;
    } catch (GeneralSecurityException e) {
      throw new IllegalArgumentException(e.getMessage(), e);
    }
  }

  /** The JDK wraps this class in a trust manager that also verifies the host name. */
  @Override
  public void checkServerTrusted(X509Certificate[] chain, String authType) throws CertificateException {
    if (file != null) {
      reads.run(this::reload);
    } else if (current == null) {
      load();
    }
    current.checkServerTrusted(chain, authType);
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String authType) throws CertificateException {
    throw new CertificateException("The Holdfast client accepts no connections.");
  }

  @Override
  public X509Certificate[] getAcceptedIssuers() {
    return new X509Certificate[0];
  }

  private void reload() {
    try {
      load();
    } catch (CertificateException e) {
      // While the file is unreadable, the last CAs stay in use.
    }
  }

  private void load() throws CertificateException {
    try {
      TrustManagerFactory factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
      factory.init(file == null && pem == null ? null : readStore());
      current = (X509TrustManager) factory.getTrustManagers()[0];
    } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
      String source = file != null ? "the CA file " + file : "the CA in HOLDFAST_CA";
      throw new CertificateException("Cannot read " + source + "; use the cluster's ca.crt: " + e, e);
    }
  }

  private KeyStore readStore() throws IOException, GeneralSecurityException {
    KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
    store.load(null, null);
    CertificateFactory factory = CertificateFactory.getInstance("X.509");
    for (String block : extractCertificates(file != null ? TextFile.read(file) : pem)) {
      // The JDK cannot apply the trust settings in OpenSSL's other blocks.
      if (block.startsWith("-----BEGIN CERTIFICATE")) {
        Certificate certificate = factory.generateCertificate(new ByteArrayInputStream(block.getBytes(UTF_8)));
        store.setCertificateEntry("ca" + store.size(), certificate);
      }
    }
    if (store.size() == 0) {
      throw new CertificateException("it contains no valid PEM certificate");
    }
    return store;
  }

  /** Returns each certificate as a well-formed PEM block. Does not check that it is valid X.509. */
  static List<String> extractCertificates(String text) {
    List<String> certificates = new ArrayList<>();
    for (Matcher block = PEM_BLOCK.matcher(COMMENT.matcher(text).replaceAll("#")); block.find(); ) {
      String label = block.group(1);
      String body = SPACING.matcher(block.group(2)).replaceAll("");
      // Dropping other characters too would trust a certificate that is commented out.
      if (BASE64.matcher(body).matches()) {
        String lines = body.replaceAll(".{1,64}", "$0\n");
        certificates.add("-----BEGIN " + label + "-----\n" + lines + "-----END " + label + "-----\n");
      }
    }
    return certificates;
  }
}
