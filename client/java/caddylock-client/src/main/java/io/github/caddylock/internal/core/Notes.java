package io.github.caddylock.internal.core;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URLDecoder;
import java.util.HexFormat;
import java.util.Objects;

/** Validates the note of a lock, and formats it for the protocol and for messages. */
public final class Notes {
  private static final int MAX_BYTES = 512;
  private static final String FACT = "+note=";
  private static final HexFormat HEX = HexFormat.of().withUpperCase();

  private Notes() {}

  /** Rejects a note that the protocol cannot carry unchanged. */
  public static void check(String note) {
    Wire.checkText("note", Objects.requireNonNull(note, "note"), MAX_BYTES);
  }

  /** Returns the fact that carries a note. An empty note needs none. */
  public static String toFact(String note) {
    if (note.isEmpty()) {
      return "";
    }

    StringBuilder fact = new StringBuilder(FACT);
    for (byte b : note.getBytes(UTF_8)) {
      if (b > ' ' && b <= '~' && b != '%' && b != '+') {
        fact.append((char) b);
      } else {
        fact.append('%').append(HEX.toHexDigits(b));
      }
    }
    return fact.toString();
  }

  /** Returns the note in the first field of a line, or an empty string. */
  public static String fromFacts(String head) {
    int start = head.indexOf(FACT);
    if (start < 0) {
      return "";
    }
    String value = head.substring(start + FACT.length()).split("\\+", 2)[0];
    return URLDecoder.decode(value, UTF_8);
  }

  /** Quotes a note, and escapes the characters that could disturb a log or a terminal. */
  public static String quote(String note) {
    StringBuilder quoted = new StringBuilder("\"");
    for (char c : note.toCharArray()) {
      if (c == '"' || c == '\\') {
        quoted.append('\\').append(c);
      } else if (c == '\t') {
        quoted.append("\\t");
      } else if (isInvisible(c)) {
        quoted.append("\\u%04x".formatted((int) c));
      } else {
        quoted.append(c);
      }
    }
    return quoted.append('"').toString();
  }

  private static boolean isInvisible(char c) {
    return switch (Character.getType(c)) {
      case Character.CONTROL, Character.FORMAT -> true;
      case Character.LINE_SEPARATOR, Character.PARAGRAPH_SEPARATOR -> true;
      default -> false;
    };
  }
}
