package io.github.caddylock.internal.config;

import java.time.Duration;
import java.util.Objects;

/** Validates durations and fits them to the protocol. */
public final class Durations {
  private static final Duration MAX = Duration.ofSeconds(1L << 31);

  private Durations() {}

  /** Like {@link #notNegative}, but also rejects zero. */
  public static Duration positive(String name, Duration value) {
    if (Objects.requireNonNull(value, name).isNegative() || value.isZero()) {
      throw new IllegalArgumentException(
          "the %s is %s; write a positive duration, such as Duration.ofSeconds(30)"
              .formatted(name, value));
    }
    return notNegative(name, value);
  }

  /**
   * Rounds up to whole milliseconds, and caps the value so that sums of nanoseconds cannot
   * overflow.
   */
  public static Duration notNegative(String name, Duration value) {
    if (Objects.requireNonNull(value, name).isNegative()) {
      throw new IllegalArgumentException(
          "the %s is %s; write Duration.ZERO or a positive duration".formatted(name, value));
    }
    return value.compareTo(MAX) > 0 ? MAX : Duration.ofMillis(value.plusNanos(999_999).toMillis());
  }

  /** Rejects an interval that the server cannot monitor. */
  public static void checkMonitor(Duration interval) {
    Objects.requireNonNull(interval, "interval");
    if (interval.toSeconds() < 1 || interval.compareTo(MAX) > 0) {
      throw new IllegalArgumentException(
          "the monitor interval is " + interval + "; write a duration from 1 to 2^31 seconds");
    }
  }

  /** Returns the longest margin. Renewals come earlier by the margin, and need time in between. */
  public static long maxMargin(long leaseNanos) {
    return leaseNanos / 4;
  }

  /** Rejects a margin that does not fit the lease. Both are rounded already. */
  public static void checkMargin(Duration margin, Duration lease) {
    Duration longest = notNegative("margin", Duration.ofNanos(maxMargin(lease.toNanos())));
    if (margin.compareTo(longest) > 0) {
      throw new IllegalArgumentException(
          "the margin of %s exceeds a quarter of the lease of %s; write a shorter margin or a longer lease"
              .formatted(margin, lease));
    }
  }
}
