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
}
