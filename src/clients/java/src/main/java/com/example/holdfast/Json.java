package com.example.holdfast;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** A parsed JSON value. Reading an absent field, or one of another type, gives an empty value. */
final class Json {
  static final Json EMPTY = new Json(null);

  private final Object value;

  private Json(Object value) {
    this.value = value;
  }

  /** Throws IllegalArgumentException if the text is not JSON. */
  static Json parse(String text) {
    return new Json(JsonParser.parse(text));
  }

  static Json of(Map<String, ?> fields) {
    return new Json(fields);
  }

  Json get(String key) {
    return value instanceof Map ? new Json(((Map<?, ?>) value).get(key)) : EMPTY;
  }

  boolean has(String key) {
    return get(key).value != null;
  }

  boolean isTrue(String key) {
    return Boolean.TRUE.equals(get(key).value);
  }

  String string() {
    return value instanceof String ? (String) value : "";
  }

  String string(String key) {
    return get(key).string();
  }

  long number() {
    return value instanceof Number ? ((Number) value).longValue() : 0;
  }

  long number(String key) {
    return get(key).number();
  }

  /** Returns the fields of an object as strings. */
  Map<String, String> strings() {
    Map<String, String> fields = new HashMap<>();
    if (value instanceof Map) {
      ((Map<?, ?>) value).forEach((key, field) -> fields.put((String) key, new Json(field).string()));
    }
    return Map.copyOf(fields);
  }

  List<Json> list() {
    List<Json> list = new ArrayList<>();
    if (value instanceof List) {
      for (Object item : (List<?>) value) {
        list.add(new Json(item));
      }
    }
    return list;
  }

  List<Json> list(String key) {
    return get(key).list();
  }

  @Override
  public String toString() {
    return stringify(value);
  }

  /** Serializes maps, collections, strings, numbers, booleans and null. */
  static String stringify(Object value) {
    StringBuilder out = new StringBuilder(256);
    write(value, out);
    return out.toString();
  }

  private static void write(Object value, StringBuilder out) {
    String separator = "";
    if (value instanceof Map) {
      out.append('{');
      for (Map.Entry<?, ?> field : ((Map<?, ?>) value).entrySet()) {
        write(field.getKey(), out.append(separator));
        write(field.getValue(), out.append(':'));
        separator = ",";
      }
      out.append('}');
    } else if (value instanceof Collection) {
      out.append('[');
      for (Object item : (Collection<?>) value) {
        write(item, out.append(separator));
        separator = ",";
      }
      out.append(']');
    } else if (value instanceof String) {
      writeString((String) value, out);
    } else {
      out.append(value);
    }
  }

  private static void writeString(String text, StringBuilder out) {
    out.append('"');
    for (int i = 0; i < text.length(); i++) {
      char c = text.charAt(i);
      if (c == '"' || c == '\\') {
        out.append('\\').append(c);
      } else if (c < ' ') {
        out.append(String.format("\\u%04x", (int) c));
      } else {
        out.append(c);
      }
    }
    out.append('"');
  }
}
