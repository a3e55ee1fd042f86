package com.example.holdfast;

import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.TimeoutException;
import java.util.regex.Pattern;

/**
 * The token for a secured cluster. A file is read for every request, so that it can be rotated. If a node cannot verify
 * a new JWT, the last accepted one is used. Runs on workers.
 */
final class Token {
  private static final Pattern WORD = Pattern.compile("[!-~]+");
  /** How long the last accepted JWT goes first, after a node could not verify the current one. */
  private static final long UNVERIFIED_MS = 5_000;

  private final Path file;
  private final TokenSupplier supplier;
  private final BackgroundRead reads;
  private volatile String last;
  private volatile String accepted;
  private volatile String unverified;
  private volatile long unverifiedAt;

  interface Sender {
    /** The token may be null. */
    Response send(String token) throws IOException;
  }

  Token(TokenSupplier supplier) {
    this.supplier = supplier;
    file = null;
    reads = null;
  }

  /** The value and the file may be null. The value takes precedence. */
  Token(String value, Path file, Threads threads) {
    reads = new BackgroundRead(threads.workers);
    supplier = null;
    this.file = value == null ? file : null;
    try {
      last = value != null ? check(value, "The token") : file != null ? readFile() : null;
    } catch (IOException e) {
      throw new IllegalArgumentException("Cannot read the token file: " + e, e);
    }
  }

  /** Sends the request, and sends it again if the token is rejected and there is a new one. */
  Response send(Request request, Sender sender) throws IOException, TimeoutException {
    String token = replace(request, null);
    Response response = sendOrFallBack(request, token, sender);
    String fresh = Verdict.needsToken(response) ? replace(request, token) : null;
    return fresh == null || fresh.equals(token) ? response : sendOrFallBack(request, fresh, sender);
  }

  /** Decides per request, because nodes accept an expired JWT for renewals but not for acquires. */
  private Response sendOrFallBack(Request request, String token, Sender sender) throws IOException {
    String fallback = token == null || token.equals(accepted) ? null : accepted;
    if (fallback != null && token.equals(unverified) && Clock.now() - unverifiedAt < UNVERIFIED_MS) {
      Response older = sender.send(fallback);
      if (!Verdict.needsToken(older)) {
        return older;
      }
      fallback = null;
    }
    Response response = sender.send(token);
    if (response.reason().equals("jwt-key")) {
      unverifiedAt = Clock.now();
      unverified = token;
      Response older = fallback == null ? response : sender.send(fallback);
      return Verdict.needsToken(older) ? response : older;
    } else if (response.isOk() && !response.node.isEmpty() && !request.path.startsWith("/v1/cluster")) {
      accepted = token;
    }
    return response;
  }

  /** Returns the token to use in place of the stale one. Both may be null, or the same. */
  private String replace(Request request, String stale) throws TimeoutException {
    if (supplier != null) {
      return supplier.replace(stale);
    } else if (file == null) {
      return last;
    } else if (request.isBackground()) {
      reads.run(this::reload);
      return last;
    }
    return reload();
  }

  private String reload() {
    try {
      String token = readFile();
      last = token;
      return token;
    } catch (IOException | IllegalArgumentException e) {
      return last;
    }
  }

  private String readFile() throws IOException {
    return check(TextFile.read(file), "The content of " + file);
  }

  static String check(String text, String what) {
    String token = text.replace('\u00a0', ' ').strip(); // strip() keeps a no-break space.
    if (!WORD.matcher(token).matches()) {
      throw new IllegalArgumentException(what + " must be a single word that starts with hft_.");
    }
    return token;
  }
}
