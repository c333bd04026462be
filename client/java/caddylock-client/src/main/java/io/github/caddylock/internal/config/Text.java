package io.github.caddylock.internal.config;

import java.text.Normalizer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Repairs values that were pasted from documents, scripts and environment files. */
public final class Text {
  /** The character that stands for bytes which a decoder could not read. */
  public static final char REPLACEMENT = 0xFFFD;

  private static final Pattern BLANK_ENDS =
      Pattern.compile("(?U)\\A[\\s\\p{Cf}\\x00]+|[\\s\\p{Cf}\\x00]+\\z");

  private static final Pattern COMMENTS = Pattern.compile("(?m)(^|\\s)(#|//[ \\t]|;[ \\t]).*");

  /** Matches the start of a line that sets a secret. A path may end in such a name. */
  private static final Pattern SECRET =
      Pattern.compile("(LOCK_(?:ACCESS_TOKEN|SECRET))[\"']?[\\s=:]");

  private Text() {}

  /**
   * Returns the value, unless it has swallowed the line of a secret, which messages would quote.
   */
  public static String checkNoSecret(String subject, String value) {
    Matcher secret = SECRET.matcher(trim(value));
    if (secret.find()) {
      throw new IllegalArgumentException(
          subject
              + " contains the variable "
              + secret.group(1)
              + "; give each variable its own line, and check the line ends of the environment"
              + " file");
    }
    return value;
  }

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
