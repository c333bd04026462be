package io.github.caddylock.election;

import io.github.caddylock.Lock;
import java.util.function.BooleanSupplier;

/** One period of leadership. It is thread-safe. */
public final class Term {
  private final Lock lock;
  private final BooleanSupplier stopped;

  Term(Lock lock, BooleanSupplier stopped) {
    this.lock = lock;
    this.stopped = stopped;
  }

  /** Returns the fencing token, which is greater than the token of every earlier term. */
  public long token() {
    return lock.token();
  }

  /**
   * Reports whether the work may go on. It is false after a loss, after {@link Election#stop}, and
   * once the client closes.
   */
  public boolean isHeld() {
    return lock.isHeld() && !stopped.getAsBoolean();
  }
}
