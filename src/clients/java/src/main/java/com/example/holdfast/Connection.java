package com.example.holdfast;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.List;
import javax.net.ssl.SNIServerName;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.StandardConstants;

/** One TCP or TLS connection to a node. It has no read timeout: another thread ends a wait by closing it. */
final class Connection {
  private static final String HTTP_START = "HTTP/";
  /** The type of a subject alternative name (RFC 5280 section 4.2.1.6). */
  private static final Integer DNS_NAME = 2;

  final InetAddress address;
  HttpReader reader;
  long idleSince;
  /** When its last request was sent. The response may have arrived at any time since, if the process was frozen. */
  long sentAt = Clock.now();
  /** When the pending TCP connect began. */
  volatile long connectingSince = Long.MAX_VALUE;

  private final RecordingSocket socket = new RecordingSocket();
  private OutputStream out;

  /** The peer responded to a TLS handshake with plain HTTP. */
  static final class NotTlsException extends IOException {
    private static final long serialVersionUID = 1;

    NotTlsException(Throwable cause) {
      super("the response to the TLS handshake is plain HTTP", cause);
    }
  }

  /** Keeps the first bytes that it receives, which JSSE does not reveal when a handshake fails. */
  private static final class RecordingSocket extends Socket {
    final StringBuilder start = new StringBuilder();

    RecordingSocket() {
      super(Proxy.NO_PROXY); // Redirects name the nodes themselves.
    }

    @Override
    public InputStream getInputStream() throws IOException {
      return new FilterInputStream(super.getInputStream()) {
        @Override
        public int read(byte[] bytes, int offset, int length) throws IOException {
          int count = in.read(bytes, offset, length);
          if (count > 0 && start.length() < HTTP_START.length()) {
            start.append(new String(bytes, offset, Math.min(count, HTTP_START.length()), ISO_8859_1));
          }
          return count;
        }
      };
    }
  }

  Connection(InetAddress address) {
    this.address = address;
  }

  /** A timeout of 0 means none. */
  void open(Origin origin, SSLContext tls, int connectTimeoutMs, boolean isRenewal) throws IOException {
    socket.setTcpNoDelay(true);
    InetSocketAddress target = new InetSocketAddress(address, origin.port);
    connectingSince = Clock.now();
    socket.connect(target, connectTimeoutMs);
    connectingSince = Long.MAX_VALUE;
    Socket stream = origin.isTls ? handshake(origin, tls, isRenewal) : socket;
    reader = new HttpReader(stream.getInputStream());
    out = stream.getOutputStream();
  }

  /** Returns when the response has started to arrive. */
  void send(byte[] request) throws IOException {
    sentAt = Clock.now();
    out.write(request);
    out.flush();
    reader.awaitResponse();
  }

  /** Never blocks, because it bypasses TLS. Safe on any thread. */
  void close() {
    try {
      socket.close();
    } catch (IOException e) {
      // The descriptor is released regardless.
    }
  }

  private Socket handshake(Origin origin, SSLContext tls, boolean isRenewal) throws IOException {
    String name = origin.host.replaceFirst("\\.$", "");
    SSLSocket secured = (SSLSocket) tls.getSocketFactory().createSocket(socket, name, origin.port, true);
    boolean canJdkVerify = !name.contains("_");
    SSLParameters parameters = secured.getSSLParameters();
    parameters.setEndpointIdentificationAlgorithm(canJdkVerify ? "HTTPS" : null);
    if (!Origin.isIpAddress(name)) {
      // By default, the JDK sends no name without a dot. SNIHostName would reject an underscore.
      byte[] encoded = name.getBytes(ISO_8859_1);
      parameters.setServerNames(List.of(new SNIServerName(StandardConstants.SNI_HOST_NAME, encoded) {}));
    }
    if (isRenewal) { // A node starts such a handshake ahead of those of new clients.
      parameters.setApplicationProtocols(new String[] {"http/1.1", "holdfast-renewal"});
    }
    secured.setSSLParameters(parameters);
    try {
      secured.startHandshake();
      if (!canJdkVerify) {
        checkName(name, (X509Certificate) secured.getSession().getPeerCertificates()[0]);
      }
    } catch (CertificateException e) {
      throw new SSLException(e.getMessage(), e);
    } catch (IOException e) {
      throw socket.start.toString().startsWith(HTTP_START) ? new NotTlsException(e) : e;
    }
    return secured;
  }

  private static void checkName(String name, X509Certificate certificate) throws CertificateException {
    String wildcard = name.replaceFirst("^[^.]+(?=\\.[^.]+\\.)", "*");
    Collection<List<?>> entries = certificate.getSubjectAlternativeNames();
    boolean isCovered = entries != null && entries.stream()
        .filter(entry -> DNS_NAME.equals(entry.get(0)))
        .map(entry -> (String) entry.get(1))
        .anyMatch(each -> each.equalsIgnoreCase(name) || each.equalsIgnoreCase(wildcard));
    if (!isCovered) {
      throw new CertificateException("No subject alternative DNS name matching " + name + " found.");
    }
  }
}
