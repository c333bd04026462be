package io.github.caddylock.internal.net;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class LeaseClockTest {
  private long monotonicMillis = 500;
  private long wallMillis = 1_800_000_000_000L;

  /** How long the thread stops just before it next reads the wall clock. */
  private long pauseMillis;

  private final LeaseClock clock =
      new LeaseClock(
          () -> TimeUnit.MILLISECONDS.toNanos(monotonicMillis), this::readWall, jump -> {});

  @Test
  void aSleepCountsOnceAndAStepBackNotAtAll() {
    wallMillis += 32_000;
    assertEquals(32_000, now());
    wallMillis -= 60_000;
    assertEquals(32_000, now());
    wallMillis += 5000;
    assertEquals(37_000, now());
  }

  @Test
  void aPauseBetweenTheTwoReadingsIsNoJump() {
    pauseMillis = 4000;
    assertEquals(4000, now());
    assertEquals(4000, now());
  }

  @Test
  void smallJumpsAddUp() {
    for (int i = 0; i < 100; i++) {
      wallMillis += 10;
      now();
    }
    assertEquals(1000, now());
  }

  private long now() {
    return TimeUnit.NANOSECONDS.toMillis(clock.now());
  }

  private long readWall() {
    monotonicMillis += pauseMillis;
    wallMillis += pauseMillis;
    pauseMillis = 0;
    return wallMillis;
  }
}
