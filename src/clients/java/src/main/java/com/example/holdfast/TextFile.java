package com.example.holdfast;

import static java.nio.charset.StandardCharsets.UTF_16;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** Reads a file as editors and shells save it: in UTF-8, or in UTF-16 with a byte order mark. */
final class TextFile {
  private TextFile() {}

  static String read(Path file) throws IOException {
    return decode(Files.readAllBytes(file));
  }

  static String decode(byte[] bytes) {
    int mark = bytes.length < 2 ? 0 : (bytes[0] & 0xff) << 8 | bytes[1] & 0xff;
    return new String(bytes, mark == 0xfeff || mark == 0xfffe ? UTF_16 : UTF_8).replace("\ufeff", "");
  }
}
