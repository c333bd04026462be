package io.github.caddylock.internal.core;

import io.github.caddylock.LockException;

/** A server has ignored the question for a rank. */
public final class ServersTooOldException extends LockException {
  private static final long serialVersionUID = 1;

  ServersTooOldException() {
    super("the lock servers are too old for a spread; upgrade the servers");
  }
}
