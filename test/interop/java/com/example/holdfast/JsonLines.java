package com.example.holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.Map;

/** JSON lines on stdin and stdout, for the test drivers. It is in the client's package to borrow its JSON code. */
public final class JsonLines {
  private static final BufferedReader INPUT = new BufferedReader(new InputStreamReader(System.in, UTF_8));
  private static final PrintStream OUTPUT = new PrintStream(System.out, true, UTF_8);

  private JsonLines() {}

  /** Returns the next object, or null at the end of the input. */
  public static Map<?, ?> read() throws IOException {
    String line = INPUT.readLine();
    return line == null ? null : (Map<?, ?>) JsonParser.parse(line);
  }

  public static void write(Map<String, ?> fields) {
    OUTPUT.println(Json.stringify(fields));
  }
}
