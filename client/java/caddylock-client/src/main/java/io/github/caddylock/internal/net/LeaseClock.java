package io.github.caddylock.internal.net;

import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import java.util.function.LongSupplier;

/**
 * A clock that keeps running while the machine sleeps. The JVM's monotonic clock stops then, so
 * this one adds every forward jump of the wall clock. It is not thread-safe.
 */
final class LeaseClock {
  /**
   * Smaller differences come from the coarse steps of a wall clock. They count once they add up.
   */
  private static final long MIN_JUMP = TimeUnit.MILLISECONDS.toNanos(50);

  private final LongSupplier monotonicNanos;
  private final LongSupplier wallMillis;
  private final LongConsumer onJump;
  private long offset;

  /** How far the wall clock was ahead of the monotonic one after its last jump. */
  private long lead;

  LeaseClock(LongSupplier monotonicNanos, LongSupplier wallMillis, LongConsumer onJump) {
    this.monotonicNanos = monotonicNanos;
    this.wallMillis = wallMillis;
    this.onJump = onJump;
    offset = -monotonicNanos.getAsLong();
    lead = measureLead();
  }

  /** Returns the nanoseconds since the creation. */
  long now() {
    long monotonic = monotonicNanos.getAsLong();
    if (Math.abs(wallNanos() - monotonic - lead) < MIN_JUMP) {
      return monotonic + offset;
    }
    long jump = measureLead() - lead;
    if (Math.abs(jump) >= MIN_JUMP) {
      lead += jump;
      offset += Math.max(0, jump);
      onJump.accept(jump);
    }
    return monotonicNanos.getAsLong() + offset;
  }

  /** Repeats a reading that a pause of the thread has split, because that looks like a jump. */
  private long measureLead() {
    while (true) {
      long before = monotonicNanos.getAsLong();
      long wall = wallNanos();
      if (monotonicNanos.getAsLong() - before < MIN_JUMP / 10) {
        return wall - before;
      }
    }
  }

  private long wallNanos() {
    return TimeUnit.MILLISECONDS.toNanos(wallMillis.getAsLong());
  }
}
