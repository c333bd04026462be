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
