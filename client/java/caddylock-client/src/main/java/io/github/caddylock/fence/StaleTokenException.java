package io.github.caddylock.fence;

/**
 * A resource has seen a greater token, so a later holder has used it. Roll back, and do not retry.
 * The exception is unchecked, so Spring's and Jakarta's {@code @Transactional} roll back for it.
 */
public final class StaleTokenException extends RuntimeException {
  private static final long serialVersionUID = 1;

  private final String resource;
  private final long token;
  private final long greatest;

  /** Creates the exception. */
  public StaleTokenException(String resource, long token, long greatest) {
    super("stale fencing token " + token + " for \"" + resource + "\": it has seen " + greatest);
    this.resource = resource;
    this.token = token;
    this.greatest = greatest;
  }

  /** Returns the name of the resource. */
  public String resource() {
    return resource;
  }

  /** Returns the rejected token. */
  public long token() {
    return token;
  }

  /**
   * Returns the greatest token that the resource has seen, or the greatest exclusive one after a
   * shared check. It can be used to release the later holder's lock, so keep it and the message
   * from untrusted callers.
   */
  public long greatest() {
    return greatest;
  }
}
