package io.github.caddylock;

import java.time.Duration;

/**
 * The state of a key at the server.
 *
 * @param token the greatest fencing token among the holders, or 0 if the key is free
 * @param leaseLeft their longest remaining lease
 * @param waiters the number of waiting acquires
 */
public record KeyStatus(long token, Duration leaseLeft, int waiters) {
  /** Reports whether the key has a holder. */
  public boolean isHeld() {
    return token != 0;
  }
}
