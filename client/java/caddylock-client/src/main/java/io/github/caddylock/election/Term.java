package io.github.caddylock.election;

import io.github.caddylock.Lock;
import java.util.function.BooleanSupplier;

/** One period of leadership, or of work on one key of a {@link Spread}. It is thread-safe. */
public final class Term {
  private final Lock lock;
  private final BooleanSupplier stopped;

  Term(Lock lock, BooleanSupplier stopped) {
    this.lock = lock;
    this.stopped = stopped;
  }

  /** Returns the locked key. In a spread, it says which shard to work on. */
  public String key() {
    return lock.key();
  }

  /** Returns the fencing token, which is greater than the token of every earlier term. */
  public long token() {
    return lock.token();
  }

  /**
   * Reports whether the work may go on. It is false after a loss, after {@link Election#stop}, and
   * once the client closes. In a spread, it is also false once the key is due to be handed over.
   */
  public boolean isHeld() {
    return lock.isHeld() && !stopped.getAsBoolean();
  }

  /**
   * Throws like {@link Lock#check} if the term's lock has ended, as after a loss. A handover or a
   * stop does not make it throw, because the key stays held until the task returns. So test {@link
   * #isHeld} before a batch, and call this before each step of the batch.
   */
  public void checkLock() {
    lock.check();
  }

  Lock lock() {
    return lock;
  }
}
