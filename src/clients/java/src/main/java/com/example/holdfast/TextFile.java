package com.example.holdfast;

import java.io.IOException;
import java.nio.charset.CharacterCodingException;
import java.nio.file.Files;
import java.nio.file.Path;

/** Reads a token or CA file as UTF-8. See test/conformance/rules/files.json. */
final class TextFile {
  private TextFile() {}

  /** Drops a byte order mark. Rejects NUL, because UTF-16 without a mark would otherwise pass as UTF-8. */
  static String read(Path file) throws IOException {
    String problem = file + " is not UTF-8 text: save it as UTF-8";
    String text;
    try {
      text = Files.readString(file);
    } catch (CharacterCodingException e) {
      throw new IOException(problem, e);
    }
    if (text.indexOf(0) >= 0) {
      throw new IOException(problem);
    }
    return text.startsWith("\ufeff") ? text.substring(1) : text;
  }
}
