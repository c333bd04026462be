package io.github.caddylock.internal;

import io.github.caddylock.Lock;
import io.github.caddylock.internal.core.Rank;

/**
 * Asks for the rank of a spread's replica. It reaches the client through a lock, because a program
 * may have wrapped its client in a proxy, as Spring does.
 */
public final class Ranks {
  private Ranks() {}

  /** Returns the rank of a lock among the holders of its key. */
  public static Rank of(Lock lock) throws InterruptedException {
    if (!(lock instanceof Handle handle)) {
      throw new UnsupportedOperationException(
          "a spread needs the client's own locks, but got a " + lock.getClass().getName());
    }
    return Pending.call(handle.reactor, handle.grants.get(0)::rank);
  }
}
