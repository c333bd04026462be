package io.github.caddylock;

/** The base of all failures that the lock client reports. */
public abstract class LockException extends RuntimeException {
  private static final long serialVersionUID = 1;

  /** Creates the exception. */
  protected LockException(String message) {
    super(message);
  }
}
