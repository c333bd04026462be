package io.github.caddylock.internal.core;

import io.github.caddylock.LockOptions;
import io.github.caddylock.LockUnavailableException;
import java.util.ArrayList;
import java.util.List;

/**
 * One acquire on the wire. Every attempt has the same tag, so a resent request keeps its place in
 * the queue.
 */
abstract class Waiter<T> extends Operation {
  /** A connection that breaks after this long starts a new outage, with a fresh search timeout. */
  private static final long STABLE_AFTER = Timer.SECOND;

  /** The longest doubt that a power cut causes. A longer one needs an operator. */
  private static final long DOUBT_AFTER_POWER_CUT = 60 * Timer.SECOND;

  /** A longer wait, such as a candidate's, counts as unlimited. */
  private static final long LONGEST_LIMIT = 365 * 86_400 * Timer.SECOND;

  final LockOptions options;
  final Work work;
  final long lease;
  final long tag;
  final Outcome<T> outcome;
  final List<Long> oldConnections = new ArrayList<>();
  boolean mayQueue;

  /** Whether a server has turned an attempt away, perhaps after it had begun to execute it. */
  boolean turnedAway;

  private final long waitEnd;
  private Call current;
  private boolean overdue;

  Waiter(Core core, String key, LockOptions options, Work work, long waitEnd, Outcome<T> outcome) {
    super(core, key);
    this.options = options;
    this.work = work;
    this.waitEnd = waitEnd;
    this.outcome = outcome;
    lease = Math.max(options.lease().toNanos(), options.atLeast().toNanos());
    tag = core.nextAcquireTag();
  }

  static long endOfWait(Core core, LockOptions options) {
    return options.maxWait().map(wait -> core.now() + wait.toNanos()).orElse(Timer.NEVER);
  }

  /** Writes an attempt, whose reply goes to {@link #ended}. */
  abstract Call transmit(Connection connection, String wait);

  /** Handles a grant, a timeout or a refusal. */
  abstract void decided(Call call, Reply reply);

  /** Remembers the keys that another node may have granted to an unanswered attempt. */
  abstract void abandon(Connection last);

  abstract Withdrawal withdrawal(Outcome<Void> cleaned);

  /** Reports whether a server may know of the failed acquire. */
  boolean needsWithdrawal() {
    return !oldConnections.isEmpty();
  }

  @Override
  long send(Connection connection) {
    long wait = waitEnd == Timer.NEVER ? Timer.NEVER : Math.max(0, waitEnd - core.now());
    mayQueue = wait > 0;
    overdue = false;
    connection.giveUp(oldConnections);
    current = transmit(connection, Wire.waitField(wait));
    return wait == Timer.NEVER ? wait : wait + core.settings.pingTimeout();
  }

  /** Closes the connection, because a stuck server may still answer pings. */
  @Override
  void late() {
    overdue = true;
    current.connection().close(Connection.LATE);
  }

  @Override
  void abort(RuntimeException cause) {
    if (finish()) {
      withdraw(cause);
    }
  }

  final void ended(Call call, Reply reply) {
    current = null;
    Connection connection = call.connection();
    if (reply == null) {
      if (!overdue && core.now() - call.sent() >= STABLE_AFTER) {
        resetSearch();
      }
      remember(oldConnections, connection.number);
      retry(connection);
    } else if (reply.isRetryable()) {
      if (reply.outdated) {
        resetSearch();
      }
      if (waitsFor(reply.doubt())) {
        doubtEnd = core.now() + reply.doubt();
      }
      turnedAway = true;
      core.router.turnedAway(connection, reply);
      retry(connection);
    } else if (reply.kind == 'O') {
      resetSearch();
      attempt(connection); // The server takes silence on this connection for a dead client.
    } else {
      finish();
      decided(call, reply);
    }
  }

  /** Reports whether to wait for a server that grants nothing for that much longer. */
  private boolean waitsFor(long doubt) {
    if (doubt == 0 || core.settings.unavailableAfterSet()) {
      return false;
    }
    if (waitEnd > core.now() + LONGEST_LIMIT) {
      // A server that keeps restarting names a new end each time, so only the first counts.
      return doubt <= DOUBT_AFTER_POWER_CUT && doubtEnd == Timer.LONG_AGO;
    }
    return doubt <= waitEnd - core.now();
  }

  /** Returns the note's fact, or nothing. */
  final String note() {
    return options.note().isEmpty() ? "" : Notes.toFact(options.note());
  }

  /**
   * Fails with the cause of a refusal. Only this attempt was refused, so an earlier one may still
   * wait or hold a key.
   */
  final void refused(Connection connection, Reply reply, String wantedKey) {
    if (reply.isBadLease()) {
      withdraw(Refusals.of(reply, leaseTooLong()));
    } else if (reply.code.equals("denied") && !core.settings.accessToken().current().isEmpty()) {
      Lookup.why(core, connection, wantedKey, why -> withdraw(Refusals.ofDenial(reply, why)));
    } else {
      withdraw(Refusals.of(reply));
    }
  }

  private String leaseTooLong() {
    return (lease > options.lease().toNanos() ? "the at-least time" : "the lease")
        + Refusals.OVER_MAX_LEASE;
  }

  final void withdraw(RuntimeException cause) {
    Connection last = current == null ? null : current.connection();
    abandon(last);
    if (last != null) {
      current.forget();
      remember(oldConnections, last.number);
    }
    boolean noServer =
        cause instanceof LockUnavailableException
            || (Refusals.rejectsClient(cause) && !core.router.hasUsable());
    boolean awaitsCleanup = needsWithdrawal() && !noServer;
    if (needsWithdrawal()) {
      Outcome<Void> cleaned =
          awaitsCleanup ? Bounded.failAfterCleanup(core.reactor, outcome, cause) : Core.IGNORE;
      withdrawal(cleaned).follow(last);
    }
    if (!awaitsCleanup) {
      outcome.accept(null, cause);
    }
  }

  final Replay.Abandoned abandoned(String wanted, Connection last) {
    return oldConnections.isEmpty()
        ? null
        : new Replay.Abandoned(wanted, tag, List.copyOf(oldConnections), last, lease);
  }
}
