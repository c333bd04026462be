package io.github.caddylock.shedlock;

import io.github.caddylock.LockRefusedException;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.support.LockException;

/** Reports the client's failures in ShedLock's terms. */
final class Failures {
  private Failures() {}

  /** Returns the exception to throw. After an interruption it restores the interrupt status. */
  static LockException translate(String action, LockConfiguration config, Exception cause) {
    String reason = cause.getMessage();
    if (cause instanceof InterruptedException) {
      Thread.currentThread().interrupt();
      reason = "the thread was interrupted";
    } else if (cause instanceof LockRefusedException refused
        && refused.code().equals("bad-lease")) {
      reason =
          "its lockAtMostFor of "
              + config.getLockAtMostFor()
              + " exceeds the max_lease of the server or of this client's quota; raise max_lease,"
              + " or use a shorter time with KeepAliveLockProvider";
    }
    return new LockException(
        "cannot %s the lock \"%s\": %s".formatted(action, config.getName(), reason), cause);
  }
}
