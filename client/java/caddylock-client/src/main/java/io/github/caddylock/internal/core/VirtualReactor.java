package io.github.caddylock.internal.core;

import java.lang.System.Logger.Level;

/**
 * A reactor without threads, whose clock moves only on request. Callbacks run on the thread that
 * causes them.
 */
public abstract class VirtualReactor extends Reactor {
  private long now;

  /** Moves the clock, and stops at each timer on the way. */
  public final void advance(long nanos) {
    long target = get(() -> now + nanos);
    while (get(() -> now < target)) {
      run(() -> now = Math.max(now, Math.min(target, nextTimer())));
    }
  }

  @Override
  public long now() {
    return now;
  }

  @Override
  public final void callBack(Runnable callback) {
    afterUnlock(callback);
  }

  @Override
  public void log(Level level, String message) {}

  @Override
  protected final long jitter(long duration) {
    return duration;
  }

  @Override
  protected final void settle() {
    fireTimers();
  }
}
