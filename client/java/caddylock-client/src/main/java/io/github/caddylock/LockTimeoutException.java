package io.github.caddylock;

import java.util.Optional;

/** The key was not granted within the wait. The acquire holds nothing and has left the queue. */
public final class LockTimeoutException extends LockException {
  private static final long serialVersionUID = 1;

  private final String key;
  private final Holder holder;
  private final String note;

  /** Creates the exception. The holder is null if it is unknown. */
  public LockTimeoutException(String key, Holder holder) {
    this(key, holder, false);
  }

  /** Creates the exception. {@code own} says that the caller's client holds the key itself. */
  public LockTimeoutException(String key, Holder holder, boolean own) {
    this(key, holder, own, "");
  }

  /** Creates the exception with the holder's note, which is empty if there is none. */
  public LockTimeoutException(String key, Holder holder, boolean own, String note) {
    super(
        "\""
            + key
            + "\" was not granted within the wait"
            + (own ? ", because it is held by this client" : "")
            + (holder == null ? "" : ": " + new HolderDetails(holder, note)));
    this.key = key;
    this.holder = holder;
    this.note = note;
  }

  /** Returns the key that was not granted. */
  public String key() {
    return key;
  }

  /**
   * Returns the holder just after the failure. It is empty if the key was free by then, the client
   * lacks the query right, or the server is too slow to tell.
   */
  public Optional<Holder> holder() {
    return Optional.ofNullable(holder);
  }

  /** Returns the {@linkplain LockOptions#withNote note} of {@link #holder}, or an empty string. */
  public String note() {
    return note;
  }
}
