package io.github.caddylock;

import java.time.Duration;

/**
 * An acquired lock. It can expire right after a check, for example during a pause of the JVM. A
 * resource that must never have two writers should therefore check the {@link #token}.
 */
public interface Lock extends Held {
  /** Returns the locked key. */
  String key();

  /**
   * Returns the fencing token, which is greater than the token of every earlier grant. Encode it as
   * a string in JSON, where a number would lose precision.
   */
  long token();

  /**
   * Returns the time until the lease expires unless it is renewed, or zero if the lock has ended.
   */
  Duration leaseLeft();

  /**
   * Sets a new lease that starts now. Automatic renewals use it from then on. It cannot cut the
   * at-least time short. If no reply arrives, the earlier of the old and the new end applies.
   *
   * @throws LockLostException if the lock was lost, even if only this request reveals that
   * @throws IllegalStateException if it was released or detached
   */
  void renew(Duration lease) throws InterruptedException;
}
