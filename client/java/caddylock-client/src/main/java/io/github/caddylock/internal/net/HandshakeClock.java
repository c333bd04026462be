package io.github.caddylock.internal.net;

import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Measures the client's own part of a TLS handshake. A new JVM first loads and interprets its
 * cryptography, which takes longer than the dial timeout with a tenth of a core.
 */
final class HandshakeClock {
  /** After this long without an answer, the server is the cause of the delay. */
  private static final long SILENCE = TimeUnit.SECONDS.toNanos(1);

  /** The application's trust manager or key manager may block forever. */
  private static final long MAX_OWN_TIME = TimeUnit.SECONDS.toNanos(30);

  /** What the dialling thread does. */
  enum Phase {
    NO_HANDSHAKE,
    COMPUTING,
    AWAITING_SERVER
  }

  private final LongSupplier nanoTime;
  private Phase phase = Phase.NO_HANDSHAKE;
  private long phaseStart;
  private long computed;

  HandshakeClock(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
  }

  synchronized void enter(Phase next) {
    long now = nanoTime.getAsLong();
    if (phase == Phase.COMPUTING) {
      computed += now - phaseStart;
    }
    phase = next;
    phaseStart = now;
  }

  synchronized boolean awaitsServer() {
    return phase == Phase.AWAITING_SERVER;
  }

  /**
   * Returns how long the client has computed. It returns 0 while the server is silent, so that a
   * slow client does not report a frozen node late.
   */
  synchronized long ownTime() {
    long inPhase = nanoTime.getAsLong() - phaseStart;
    if (phase == Phase.AWAITING_SERVER && inPhase >= SILENCE) {
      return 0;
    }
    long total = phase == Phase.COMPUTING ? computed + inPhase : computed;
    return Math.min(total, MAX_OWN_TIME);
  }
}
