package io.github.caddylock.internal.config;

import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Repairs values that were pasted from documents, scripts and environment files. */
public final class Text {
  /** Each entry is an ASCII character, followed by its look-alikes. */
  private static final List<String> LOOK_ALIKES =
      List.of("\"“”„‟«»″", "'‘’‛‹›′´", ",‚،、､﹐", ";؛﹔", "-‐‑‒–—−﹣", ".。｡", ":∶꞉﹕", "/∕⁄");

  private static final Pattern BLANK_ENDS =
      Pattern.compile("(?U)\\A[\\s\\p{Cf}\\x00]+|[\\s\\p{Cf}\\x00]+\\z");

  private static final Pattern COMMENTS = Pattern.compile("(?m)(^|\\s)(#|//[ \\t]|;[ \\t]).*");

  private Text() {}

  /**
   * Returns the value of a variable without quotes. The text may also be a file that assigns it.
   */
  public static String value(String variable, String text) {
    Matcher line =
        Pattern.compile(
                "(?im)^[\\s\\x{FEFF}]*(?:export\\s+|set\\s+|\\$env:)?"
                    + variable
                    + "(?:[ \\t]*[=:]|[ \\t])(.*)$")
            .matcher(text);
    return unquote(line.find() ? line.group(1) : text);
  }

  /** Like {@link #value}, but drops comments. One word is no comment: a token may begin with #. */
  static String token(String variable, String text) {
    String value = value(variable, text);
    return value.matches("\\S*") ? value : unquote(COMMENTS.matcher(value).replaceAll(""));
  }

  static String trim(String text) {
    return BLANK_ENDS.matcher(text).replaceAll("");
  }

  /** Trims the text and removes one pair of quotes. */
  static String unquote(String text) {
    String trimmed = trim(text);
    return normalize(trimmed).matches("(?s)([\"']).*\\1")
        ? trim(trimmed.substring(1, trimmed.length() - 1))
        : trimmed;
  }

  /** Replaces look-alikes with ASCII, and drops invisible characters. */
  static String normalize(String text) {
    StringBuilder plain = new StringBuilder();
    for (char c : text.replaceAll("\\p{Cf}", "").toCharArray()) {
      plain.append(c < 128 ? c : ascii(c));
    }
    return plain.toString();
  }

  private static char ascii(char c) {
    if (Character.isSpaceChar(c)) {
      return ' ';
    }
    if ('！' <= c && c <= '～') {
      return (char) (c - '！' + '!');
    }
    if (Character.isDigit(c)) {
      return Character.forDigit(Character.digit(c, 10), 10);
    }
    return LOOK_ALIKES.stream()
        .filter(group -> group.indexOf(c) > 0)
        .map(group -> group.charAt(0))
        .findFirst()
        .orElse(c);
  }
}
