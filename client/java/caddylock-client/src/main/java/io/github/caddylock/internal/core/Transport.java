package io.github.caddylock.internal.core;

/** Carries lines to one server. Its methods neither wait for it nor call the listener. */
public interface Transport {
  /** Queues a line, given without its LF. */
  void write(String line);

  /** Stops the dial or closes the connection. The listener hears nothing more. */
  void close();

  /** Reads the TLS files, and reports whether they have changed since the handshake. */
  default boolean isOutdated() {
    return false;
  }

  /**
   * Returns the nanoseconds of the dial that the client's own computing explains. They do not count
   * against the server. The result falls to 0 if the server goes silent in the TLS handshake.
   */
  default long ownTime() {
    return 0;
  }

  /** Reports whether the dial is in its TLS handshake, and the next step is the server's. */
  default boolean awaitsHandshake() {
    return false;
  }

  /** Returns how the lookup of the host's name has gone so far. */
  default Lookup lookup() {
    return Lookup.QUICK;
  }

  /** The state of a dial's lookup. A dial that needs none counts as quick. */
  enum Lookup {
    RUNNING,
    QUICK,
    SLOW;

    /** Returns the state of a lookup that has ended after this many nanoseconds. */
    public static Lookup endedAfter(long time) {
      return time > Timer.SECOND ? SLOW : QUICK;
    }
  }

  /** Receives the events of a transport, under the reactor's mutex. */
  interface Listener {
    /** Reports that lines may now be written. */
    void opened();

    /** Delivers a line without its ending. */
    void received(String line);

    /**
     * Reports that the dial failed or the connection broke. The listener must close the transport.
     */
    void failed(Exception cause);
  }
}
