package io.github.caddylock;

/**
 * A limit or an access rule of the server forbids the request, or the servers refuse the client's
 * access token or certificate.
 */
public final class LockRefusedException extends LockException {
  private static final long serialVersionUID = 1;

  private final String code;

  /** Creates the exception. */
  public LockRefusedException(String code, String message) {
    super(message + " (" + code + ")");
    this.code = code;
  }

  /** Returns the protocol's error code, such as {@code denied} or {@code bad-lease}. */
  public String code() {
    return code;
  }
}
