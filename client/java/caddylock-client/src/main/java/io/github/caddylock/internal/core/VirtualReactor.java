package io.github.caddylock.internal.core;

import java.lang.System.Logger.Level;
import java.util.ArrayDeque;
import java.util.Queue;

/**
 * A reactor without threads, whose clock moves only on request. Callbacks run on the thread that
 * causes them.
 */
public abstract class VirtualReactor extends Reactor {
  /** Each waiter of a long queue may release to the next, which would overflow the stack. */
  private static final int MAX_NESTING = 50;

  /** The callbacks of one thread. */
  private static final class Callbacks {
    private final Queue<Runnable> queue = new ArrayDeque<>();
    private int nesting;

    void run(Runnable callback) {
      queue.add(callback);
      nesting++;
      try {
        while (nesting <= MAX_NESTING && !queue.isEmpty()) {
          queue.remove().run();
        }
      } finally {
        nesting--;
      }
    }
  }

  private final ThreadLocal<Callbacks> callbacks = ThreadLocal.withInitial(Callbacks::new);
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
    afterUnlock(() -> callbacks.get().run(callback));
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
