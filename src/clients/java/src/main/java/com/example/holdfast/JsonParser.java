package com.example.holdfast;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Parses JSON into maps, lists, strings, longs, doubles, booleans and null. */
final class JsonParser {
  private static final int DEPTH_MAX = 200;

  private final String text;
  private int position;

  private JsonParser(String text) {
    this.text = text;
  }

  /** Throws IllegalArgumentException if the text is not JSON. */
  static Object parse(String text) {
    try {
      JsonParser parser = new JsonParser(text);
      Object value = parser.readValue(0);
      if (!text.substring(parser.position).isBlank()) {
        throw parser.malformed();
      }
      return value;
    } catch (IndexOutOfBoundsException e) {
      throw new IllegalArgumentException("malformed JSON", e);
    }
  }

  private Object readValue(int depth) {
    if (depth > DEPTH_MAX) {
      throw malformed();
    } else if (accept('{')) {
      return readObject(depth);
    } else if (accept('[')) {
      return readArray(depth);
    }
    return accept('"') ? readString() : readLiteral();
  }

  private Map<String, Object> readObject(int depth) {
    Map<String, Object> fields = new HashMap<>();
    if (!accept('}')) {
      do {
        expect('"');
        String key = readString();
        expect(':');
        fields.put(key, readValue(depth + 1));
      } while (accept(','));
      expect('}');
    }
    return fields;
  }

  private List<Object> readArray(int depth) {
    List<Object> items = new ArrayList<>();
    if (!accept(']')) {
      do {
        items.add(readValue(depth + 1));
      } while (accept(','));
      expect(']');
    }
    return items;
  }

  private String readString() {
    StringBuilder out = new StringBuilder();
    for (char c = text.charAt(position++); c != '"'; c = text.charAt(position++)) {
      out.append(c == '\\' ? readEscape() : c);
    }
    return out.toString();
  }

  private char readEscape() {
    char c = text.charAt(position++);
    if (c != 'u') {
      return "\"\\/\b\f\n\r\t".charAt("\"\\/bfnrt".indexOf(c));
    }
    position += 4;
    return (char) Integer.parseInt(text, position - 4, position, 16);
  }

  private Object readLiteral() {
    int start = position;
    while (position < text.length() && ",]} \t\r\n".indexOf(text.charAt(position)) < 0) {
      position++;
    }
    String word = text.substring(start, position);
    if (word.equals("null")) {
      return null;
    } else if (word.equals("true") || word.equals("false")) {
      return Boolean.valueOf(word);
    } else if (word.length() > 18 || word.contains(".") || word.contains("e") || word.contains("E")) {
      return Double.valueOf(word);
    }
    return Long.valueOf(word);
  }

  /** Skips whitespace, and consumes the next character if it is the expected one. */
  private boolean accept(char expected) {
    while (text.charAt(position) <= ' ') {
      position++;
    }
    if (text.charAt(position) != expected) {
      return false;
    }
    position++;
    return true;
  }

  private void expect(char expected) {
    if (!accept(expected)) {
      throw malformed();
    }
  }

  private IllegalArgumentException malformed() {
    return new IllegalArgumentException("malformed JSON at position " + position);
  }
}
