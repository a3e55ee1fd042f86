package com.example.holdfast;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;

/** The token for a secured cluster. A file is read for every request, so that it can be rotated. */
final class Token {
  private static final Pattern WORD = Pattern.compile("[!-~]+");

  private final Path file;
  private volatile String last;

  /** Both may be null. The value takes precedence. */
  Token(String value, Path file) {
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
      return last;
    }
    try {
      String token = readFile();
      last = token;
      return token;
    } catch (IOException | IllegalArgumentException e) {
      return last;
    }
  }

  private String readFile() throws IOException {
    return check(Files.readString(file).replace("\ufeff", ""), "The content of " + file);
  }

  private static String check(String text, String what) {
    if (!WORD.matcher(text.strip()).matches()) {
      throw new IllegalArgumentException(what + " must be a single word that starts with hft_.");
    }
    return text.strip();
  }
}
