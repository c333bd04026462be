package io.github.caddylock.internal.core;

import java.lang.System.Logger.Level;
import java.util.List;

/**
 * Removes a failed acquire from the server, whether it waits there or was granted.
 *
 * <p>A late attempt costs its connection, because the acquire may still be in transit there. A
 * redial would add to the load of a slow server, so the attempt gets as long as a ping. A client
 * that is closing has no such time, and must still free the key behind a half-open connection.
 */
class Withdrawal extends Repeatable {
  /** How long a server keeps a silent waiter by default. */
  private static final long WAITER_EXPIRY = 20 * Timer.SECOND;

  private final long target;
  private final Outcome<Void> outcome;
  private Connection acquiredOn;

  Withdrawal(
      Core core,
      String key,
      long target,
      long lease,
      List<Long> connections,
      Outcome<Void> outcome) {
    super(core, 'C', key);
    this.target = target;
    this.outcome = outcome;
    toGiveUp = connections;
    searchTimeout = WAITER_EXPIRY + lease;
    advice = "";
    isCleanup = true;
    outlastsRefusal = true;
    if (!core.isHurried()) {
      attemptTimeout = Math.max(FIRST_ATTEMPT_TIMEOUT, core.settings.pingTimeout());
    }
  }

  /** Starts on the connection that carries the acquire, which may be null. */
  void follow(Connection carrier) {
    acquiredOn = carrier;
    startOn(carrier);
  }

  /** An attempt on any other connection would end the acquire's with an X. */
  @Override
  Connection reconsider(Connection picked) {
    return acquiredOn != null && core.router.isUsable(acquiredOn) ? acquiredOn : picked;
  }

  @Override
  void hurry() {
    attemptTimeout = FIRST_ATTEMPT_TIMEOUT;
    if (current != null) {
      expectReplyBy(current.sent() + FIRST_ATTEMPT_TIMEOUT);
    }
  }

  @Override
  String arguments() {
    return target + " ";
  }

  /**
   * Gives up the slow connection, because it may still carry the acquire. Closing it starts the
   * next attempt.
   */
  @Override
  void moveOn(Connection slow) {
    remember(toGiveUp, slow.number);
    slow.close(Connection.LATE);
  }

  @Override
  void answered(Call call, Reply reply) {
    outcome.accept(null, null);
  }

  @Override
  void failed(RuntimeException cause) {
    core.reactor.log(
        Level.WARNING,
        "could not withdraw an acquire of \""
            + key
            + "\": if granted, it will expire with its lease");
    outcome.accept(null, cause);
  }
}
