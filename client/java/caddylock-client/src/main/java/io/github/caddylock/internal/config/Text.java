package io.github.caddylock.internal.config;

import java.text.Normalizer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Repairs values that were pasted from documents, scripts and environment files. */
public final class Text {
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
    return trimmed.matches("(?s)([\"']).*\\1")
        ? trim(trimmed.substring(1, trimmed.length() - 1))
        : trimmed;
  }

  /** Replaces full-width characters and no-break spaces with plain ones. */
  static String normalize(String text) {
    return Normalizer.normalize(text, Normalizer.Form.NFKC);
  }
}
