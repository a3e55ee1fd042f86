package com.example.holdfast;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.nio.file.Path;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;
import java.util.regex.Pattern;

/**
 * The token for a secured cluster. A file is read for every request, so that it can be rotated. A supplier is called
 * for the first request and after a 401. Runs on workers.
 */
final class Token {
  private static final Pattern WORD = Pattern.compile("[!-~]+");

  private final Path file;
  private final Supplier<String> supplier;
  private final ReentrantLock supplying = new ReentrantLock();
  private volatile String last;

  Token(Supplier<String> supplier) {
    this.supplier = supplier;
    file = null;
  }

  /** Both may be null. The value takes precedence. */
  Token(String value, Path file) {
    supplier = null;
    this.file = value == null ? file : null;
    try {
      last = value != null ? check(value, "The token") : file != null ? readFile() : null;
    } catch (IOException e) {
      throw new IllegalArgumentException("Cannot read the token file: " + e, e);
    }
  }

  /** Returns null if there is no token. While the file is unreadable, the last token stays in use. */
  String get() {
    if (file == null) {
      return last == null && supplier != null ? refresh(null) : last;
    }
    try {
      String token = readFile();
      last = token;
      return token;
    } catch (IOException | IllegalArgumentException e) {
      return last;
    }
  }

  /** Returns the token to use after the given one, which may be null, was rejected. It may be the same. */
  String refresh(String rejected) {
    if (supplier == null) {
      return get();
    }
    if (!awaitTurn()) {
      return last;
    }
    try {
      if (Objects.equals(last, rejected)) { // Otherwise a concurrent request has replaced it.
        last = check(supplier.get(), "The supplied token");
      }
    } catch (RuntimeException | Error e) {
      Threads.log(Level.WARNING, "The token supplier failed, so the last token stays in use", e);
    } finally {
      supplying.unlock();
    }
    return last;
  }

  /** The limit keeps workers from piling up behind a supplier that hangs. */
  private boolean awaitTurn() {
    try {
      return supplying.tryLock(Transport.ATTEMPT_MS, TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      return false;
    }
  }

  private String readFile() throws IOException {
    return check(TextFile.read(file), "The content of " + file);
  }

  private static String check(String text, String what) {
    if (!WORD.matcher(text.strip()).matches()) {
      throw new IllegalArgumentException(what + " must be a single word that starts with hft_.");
    }
    return text.strip();
  }
}
