package io.github.caddylock.internal.core;

/**
 * A reusable timer of a reactor. Timers with the same instant fire in the order in which they were
 * set.
 */
public final class Timer implements Comparable<Timer> {
  /** An instant or a duration that is never reached. */
  public static final long NEVER = Long.MAX_VALUE;

  static final long LONG_AGO = Long.MIN_VALUE / 2;
  static final long MILLISECOND = 1_000_000;
  static final long SECOND = 1_000 * MILLISECOND;

  private final Reactor reactor;
  private final Runnable action;
  private long due = NEVER;
  private long order;

  /** Creates a timer that is not set. */
  public Timer(Reactor reactor, Runnable action) {
    this.reactor = reactor;
    this.action = action;
  }

  /**
   * Sets or moves the timer. Even with an instant in the past, it does not fire during this call.
   */
  public void at(long instant) {
    if (due != NEVER) {
      reactor.timers.remove(this);
    }
    due = instant;
    if (due != NEVER) {
      order = ++reactor.timersSet;
      reactor.timers.add(this);
    }
  }

  /** Like {@link #at}, relative to now. */
  public void after(long delay) {
    at(delay == NEVER ? NEVER : reactor.now() + delay);
  }

  /** Unsets the timer. */
  public void cancel() {
    at(NEVER);
  }

  /** Returns when the timer fires, or {@link #NEVER}. */
  public long due() {
    return due;
  }

  void fire() {
    cancel();
    action.run();
  }

  @Override
  public int compareTo(Timer other) {
    return due != other.due ? Long.compare(due, other.due) : Long.compare(order, other.order);
  }
}
