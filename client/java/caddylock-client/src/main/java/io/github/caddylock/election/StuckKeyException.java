package io.github.caddylock.election;

import io.github.caddylock.LockException;

/** Tells the error handler why a replica steps aside. */
final class StuckKeyException extends LockException {
  private static final long serialVersionUID = 1;

  StuckKeyException(String key) {
    super(
        "the work on \""
            + key
            + "\" has lost its lock but still runs, so the replica steps aside until it returns");
  }
}
