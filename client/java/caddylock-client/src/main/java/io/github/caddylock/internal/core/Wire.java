package io.github.caddylock.internal.core;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.github.caddylock.LockOptions;
import java.time.Duration;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The fields of the lock protocol. */
public final class Wire {
  /** The greatest length of a line in bytes, including its LF. */
  public static final int MAX_LINE = 4096;

  /** A wait of ten years tells the server that a waiter is a candidate, and is not stuck. */
  public static final Duration CANDIDATE_WAIT = Duration.ofDays(3650);

  /**
   * The order of the clients in all languages. The order of UTF-16 differs, and could deadlock with
   * them.
   */
  public static final Comparator<String> BYTE_ORDER =
      (a, b) -> Arrays.compareUnsigned(a.getBytes(UTF_8), b.getBytes(UTF_8));

  private static final int MAX_KEY = 1024;
  private static final Pattern TIME = Pattern.compile("(\\d{1,10})(?:\\.(\\d{1,3}))?");

  private Wire() {}

  /** Rejects a key that the protocol cannot carry. */
  public static void checkKey(String key) {
    if (Objects.requireNonNull(key, "key").isEmpty()) {
      throw new IllegalArgumentException("the key is empty; write a name such as reports/daily");
    }
    checkText("key", key, MAX_KEY);
  }

  /** Rejects a key or a note that is too long, or is not one line of valid Unicode. */
  static void checkText(String name, String text, int maxBytes) {
    for (int i = 0; i < text.length(); ) {
      int c = text.codePointAt(i);
      // An unpaired surrogate would be sent as "?", which is another key or note.
      if (c == 0 || c == '\r' || c == '\n' || Character.getType(c) == Character.SURROGATE) {
        throw new IllegalArgumentException(
            "the %s contains U+%04X; write it without NUL, CR, LF and unpaired surrogates"
                .formatted(name, c));
      }
      i += Character.charCount(c);
    }
    if (text.length() > maxBytes / 3 && text.getBytes(UTF_8).length > maxBytes) {
      throw new IllegalArgumentException(
          "the %s is %s bytes long; write at most %s"
              .formatted(name, text.getBytes(UTF_8).length, maxBytes));
    }
  }

  /** Rejects an empty list, an invalid key and a duplicate. */
  public static void checkKeys(List<String> keys) {
    if (keys.isEmpty()) {
      throw new IllegalArgumentException("the list of keys is empty; write at least one key");
    }

    Set<String> seen = new HashSet<>();
    for (String key : keys) {
      checkKey(key);
      if (!seen.add(key)) {
        throw new IllegalArgumentException(
            "the key \"" + key + "\" is listed twice; write it once");
      }
    }
  }

  /** Formats nanoseconds as seconds, rounded up to the millisecond. */
  public static String time(long nanos) {
    long millis = (nanos + Timer.MILLISECOND - 1) / Timer.MILLISECOND;
    String seconds = Long.toString(millis / 1000);
    return millis % 1000 == 0
        ? seconds
        : seconds + "." + Long.toString(1000 + millis % 1000).substring(1);
  }

  /** Parses seconds with up to three decimals. */
  public static Duration parseTime(String text) {
    Matcher time = TIME.matcher(text);
    if (!time.matches()) {
      throw new IllegalArgumentException("not a time: " + text);
    }
    String millis = (Objects.toString(time.group(2), "") + "000").substring(0, 3);
    return Duration.ofMillis(Long.parseLong(time.group(1) + millis));
  }

  static String waitField(long nanos) {
    if (nanos == Timer.NEVER) {
      return "0";
    }
    return nanos <= 0 ? "try" : time(nanos);
  }

  static String member(String key, int limit) {
    return "L " + (limit == LockOptions.UNLIMITED ? "*" : Integer.toString(limit)) + " " + key;
  }

  static String limitSuffix(int limit) {
    return switch (limit) {
      case 1 -> "";
      case LockOptions.UNLIMITED -> "/*";
      default -> "/" + limit;
    };
  }

  /** Shortens text from a server and makes it safe for a log. */
  static String printable(String text) {
    return text.substring(0, Math.min(text.length(), 200)).replaceAll("\\p{C}", "?");
  }
}
