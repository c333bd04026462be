package io.github.caddylock;

/** No active server was reachable. The message lists the last failure of each address. */
public final class LockUnavailableException extends LockException {
  private static final long serialVersionUID = 1;

  /** Creates the exception. The cause may be null. */
  public LockUnavailableException(String failures, Throwable cause) {
    super("no lock server available: " + failures);
    initCause(cause);
  }
}
