package io.github.caddylock;

/** The client was closed before or during the call. */
public final class LockClientClosedException extends LockException {
  private static final long serialVersionUID = 1;

  /** Creates the exception. */
  public LockClientClosedException() {
    super("the lock client is closed");
  }
}
