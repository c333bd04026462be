package io.github.caddylock.internal.core;

import java.lang.System.Logger.Level;
import java.util.List;

/** Removes a failed acquire from the server, whether it waits there or was granted. */
class Withdrawal extends Repeatable {
  /** How long a server keeps a silent waiter by default. */
  private static final long WAITER_EXPIRY = 20 * Timer.SECOND;

  private final long target;
  private final Outcome<Void> outcome;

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
