package com.example.holdfast;

import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.ProtocolException;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Pattern;

/** Parses the HTTP/1.1 responses of one connection (RFC 9112). It rejects any whose length is ambiguous. */
final class HttpReader extends BufferedInputStream {
  private static final int HEAD_BYTES_MAX = 64 * 1024;
  private static final int BODY_BYTES_MAX = 256 * 1024 * 1024;
  private static final Pattern STATUS_LINE = Pattern.compile("HTTP/1\\.[01] [1-5]\\d\\d( .*)?");
  private static final Pattern LENGTH = Pattern.compile("\\d{1,18}");
  private static final Pattern CHUNK_SIZE = Pattern.compile("\\p{XDigit}{1,15}");

  private int headBytesLeft;

  static final class Message {
    int status;
    /** By lowercase name. The values of a repeated header are joined with commas. */
    Map<String, String> headers;
    byte[] body;
    /** The connection can carry another request. */
    boolean isReusable;
  }

  HttpReader(InputStream in) {
    super(in);
  }

  /** Blocks until the first byte of a response has arrived. */
  void awaitResponse() throws IOException {
    if (read() < 0) {
      throw new EOFException("the connection was closed without a response");
    }
    pos--;
  }

  Message readResponse() throws IOException {
    Message message = new Message();
    headBytesLeft = HEAD_BYTES_MAX;
    String line;
    do {
      line = nextLine();
      if (!STATUS_LINE.matcher(line).matches()) {
        throw new ProtocolException("its response is not HTTP");
      }
      message.status = Integer.parseInt(line.substring(9, 12));
      message.headers = readHeaders();
    } while (message.status < 200);
    message.isReusable = line.startsWith("HTTP/1.1")
        && !message.headers.getOrDefault("connection", "").toLowerCase(Locale.ROOT).contains("close");
    message.body = readBody(message);
    message.isReusable &= pos == count; // Surplus bytes would be mistaken for the next response.
    return message;
  }

  private Map<String, String> readHeaders() throws IOException {
    Map<String, String> headers = new HashMap<>();
    for (String line = nextLine(); !line.isEmpty(); line = nextLine()) {
      int colon = line.indexOf(':');
      if (colon <= 0 || line.charAt(0) <= ' ' || line.charAt(colon - 1) <= ' ') {
        throw new ProtocolException("its response has an invalid header");
      }
      String name = line.substring(0, colon).toLowerCase(Locale.ROOT);
      headers.merge(name, line.substring(colon + 1).strip(), (first, second) -> first + "," + second);
    }
    return headers;
  }

  private byte[] readBody(Message message) throws IOException {
    String length = message.headers.get("content-length");
    String encoding = message.headers.get("transfer-encoding");
    if (message.status == 204 || message.status == 304) {
      return new byte[0];
    } else if (encoding == null && length == null) {
      message.isReusable = false;
      byte[] body = readNBytes(BODY_BYTES_MAX + 1);
      checkSize(body.length);
      return body;
    } else if (encoding == null && LENGTH.matcher(length).matches()) {
      return readExactly(Long.parseLong(length));
    } else if (length == null && encoding.equalsIgnoreCase("chunked")) {
      return readChunks();
    }
    throw new ProtocolException("its response has an invalid length");
  }

  private byte[] readChunks() throws IOException {
    ByteArrayOutputStream body = new ByteArrayOutputStream();
    while (true) {
      headBytesLeft = HEAD_BYTES_MAX;
      String digits = nextLine().split(";", 2)[0].strip();
      if (!CHUNK_SIZE.matcher(digits).matches()) {
        throw new ProtocolException("its response has an invalid chunk size");
      }
      long size = Long.parseLong(digits, 16);
      if (size == 0) {
        readHeaders(); // The trailers.
        return body.toByteArray();
      }
      checkSize(body.size() + size);
      body.writeBytes(readExactly(size));
      if (!nextLine().isEmpty()) {
        throw new ProtocolException("its response has a chunk that exceeds its size");
      }
    }
  }

  private byte[] readExactly(long size) throws IOException {
    checkSize(size);
    byte[] bytes = readNBytes((int) size);
    if (bytes.length < size) {
      throw truncated();
    }
    return bytes;
  }

  private String nextLine() throws IOException {
    StringBuilder line = new StringBuilder(64);
    while (true) {
      int next = pos < count ? buf[pos++] & 0xff : read();
      if (next < 0) {
        throw truncated();
      } else if (--headBytesLeft < 0) {
        throw new ProtocolException("its response has oversized headers");
      } else if (next == '\n') {
        int end = line.length();
        return line.substring(0, end > 0 && line.charAt(end - 1) == '\r' ? end - 1 : end);
      }
      line.append((char) next);
    }
  }

  private static void checkSize(long bytes) throws ProtocolException {
    if (bytes > BODY_BYTES_MAX) {
      throw new ProtocolException("its response is too large");
    }
  }

  private static EOFException truncated() {
    return new EOFException("the connection was closed during the response");
  }
}
