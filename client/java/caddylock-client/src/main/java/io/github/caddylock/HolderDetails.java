package io.github.caddylock;

import io.github.caddylock.internal.core.Notes;
import java.util.Objects;

/**
 * A holder and its note, from one answer of the server.
 *
 * <p>Record patterns depend on the components of {@link Holder}, so this class has any further
 * details.
 */
public final class HolderDetails {
  private final Holder holder;
  private final String note;

  /** Creates the details. The note is empty if there is none. */
  public HolderDetails(Holder holder, String note) {
    this.holder = Objects.requireNonNull(holder, "holder");
    this.note = Objects.requireNonNull(note, "note");
  }

  /** Returns the holder. */
  public Holder holder() {
    return holder;
  }

  /** Returns the holder's {@linkplain LockOptions#withNote note} unchanged, or an empty string. */
  public String note() {
    return note;
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof HolderDetails details
        && holder.equals(details.holder)
        && note.equals(details.note);
  }

  @Override
  public int hashCode() {
    return Objects.hash(holder, note);
  }

  /** Returns a phrase such as {@code held by deploy on web3 for 4 min, note: "freeze"}. */
  @Override
  public String toString() {
    return note.isEmpty() ? holder.toString() : holder + ", note: " + Notes.quote(note);
  }
}
