package io.github.caddylock;

/**
 * The token given to {@link LockClient#release} or {@link LockClient#renew} does not hold the key.
 */
public final class LockNotHeldException extends LockException {
  private static final long serialVersionUID = 1;

  private final boolean taken;

  /** Creates the exception. */
  public LockNotHeldException(String key, long token, boolean taken) {
    super(
        "\"%s\" is not held by token %s: %s"
            .formatted(
                key,
                token,
                taken ? "another token holds it" : "its lease ran out, or it was released"));
    this.taken = taken;
  }

  /** Reports whether another token holds the key. Otherwise the key is free. */
  public boolean isTaken() {
    return taken;
  }
}
