package io.github.caddylock;

/**
 * Five grants in a row ran out before a server confirmed them. The acquire holds nothing. The
 * lease, less its margin, must cover two round trips.
 */
public final class LeaseTooShortException extends LockException {
  private static final long serialVersionUID = 1;

  /** Creates the exception. */
  public LeaseTooShortException(String key, String detail) {
    super("\"" + key + "\" was not acquired: " + detail);
  }
}
