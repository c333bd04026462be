package io.github.caddylock;

/**
 * A lock ended before its release, so another holder may have overlapped with the work. This is a
 * normal event after a long pause or outage, and the client stays usable.
 */
public final class LockLostException extends LockException {
  private static final long serialVersionUID = 1;

  /**
   * Why a lock was lost. The set is open: a later release may add reasons, so give a switch a
   * default that treats the lock as lost.
   */
  public enum Reason {
    /**
     * The lease expired by the client's clock, or reached its margin, before a server confirmed a
     * renewal.
     */
    LEASE_OVER("its lease ran out"),
    /** The server reported the key as free. */
    NOT_HELD("the server reports the key as free"),
    /** The server reported that another token holds the key. */
    TAKEN("another token holds the key"),
    /** The lock reached the time of {@link LockOptions#withAtMost}. */
    HELD_TOO_LONG("it reached its at-most time"),
    /** A copy of this process, as from a snapshot, has the lock. */
    COPIED("a copy of this process has it"),
    /** The client was closed. Only the listeners of {@link Held#onLost} get this reason. */
    CLIENT_CLOSED("the client was closed");

    private final String text;

    Reason(String text) {
      this.text = text;
    }
  }

  private final String key;
  private final long token;
  private final Reason reason;

  /** Creates the exception. */
  public LockLostException(String key, long token, Reason reason) {
    this(key, token, reason, null);
  }

  /** Creates the exception. The cause is why the lease could not be renewed, or null. */
  public LockLostException(String key, long token, Reason reason, Throwable cause) {
    super(
        "the lock on \""
            + key
            + "\" (token "
            + token
            + ") was lost: "
            + reason.text
            + (cause == null ? "" : ": " + cause.getMessage()));
    if (cause != null) {
      initCause(cause);
    }
    this.key = key;
    this.token = token;
    this.reason = reason;
  }

  /** Returns the key of the lost lock. */
  public String key() {
    return key;
  }

  /** Returns the fencing token of the lost lock. */
  public long token() {
    return token;
  }

  /** Returns why the lock was lost. */
  public Reason reason() {
    return reason;
  }
}
