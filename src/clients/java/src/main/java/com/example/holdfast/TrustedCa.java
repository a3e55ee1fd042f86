package com.example.holdfast;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** Trusts the CAs in a PEM file, or else the system's. Every handshake reads the file, so it can be rotated. */
final class TrustedCa implements X509TrustManager {
  private final Path file;
  private X509TrustManager current;

  private TrustedCa(Path file) {
    this.file = file;
  }

  /** The file may be null. The system's CAs are slow to load, so that waits for the first handshake. */
  static SSLContext createContext(Path file) {
    try {
      TrustedCa trust = new TrustedCa(file);
      if (file != null) {
        trust.reload();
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
    reload().checkServerTrusted(chain, authType);
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String authType) throws CertificateException {
    throw new CertificateException("The Holdfast client accepts no connections.");
  }

  @Override
  public X509Certificate[] getAcceptedIssuers() {
    return new X509Certificate[0];
  }

  /** While the file is unreadable, the last CAs stay in use. */
  private synchronized X509TrustManager reload() throws CertificateException {
    try {
      if (file != null || current == null) {
        TrustManagerFactory factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(file == null ? null : readFile());
        current = (X509TrustManager) factory.getTrustManagers()[0];
      }
    } catch (IOException | GeneralSecurityException e) {
      if (current == null) {
        throw new CertificateException("Cannot read the CA file " + file + "; use the cluster's ca.crt: " + e, e);
      }
    }
    return current;
  }

  private KeyStore readFile() throws IOException, GeneralSecurityException {
    KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
    store.load(null, null);
    try (InputStream in = Files.newInputStream(file)) {
      for (Certificate certificate : CertificateFactory.getInstance("X.509").generateCertificates(in)) {
        store.setCertificateEntry("ca" + store.size(), certificate);
      }
    }
    if (store.size() == 0) {
      throw new CertificateException("it contains no certificate");
    }
    return store;
  }
}
