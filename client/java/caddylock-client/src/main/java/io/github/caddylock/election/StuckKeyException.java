package io.github.caddylock.election;

import io.github.caddylock.LockException;

/** Tells the error handler that a task still runs on a key whose lock it has lost. */
final class StuckKeyException extends LockException {
  private static final long serialVersionUID = 1;

  StuckKeyException(String key) {
    super(
        "the work on \""
            + key
            + "\" has lost its lock but still runs, so the replica steps aside for any other"
            + " until that work returns");
  }
}
