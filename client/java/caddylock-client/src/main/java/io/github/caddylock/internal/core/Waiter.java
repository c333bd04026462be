package io.github.caddylock.internal.core;

import io.github.caddylock.LockOptions;
import io.github.caddylock.LockTimeoutException;
import io.github.caddylock.LockUnavailableException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/**
 * One acquire on the wire. Every attempt has the same tag, so a resent request keeps its place in
 * the queue.
 */
final class Waiter extends Operation {
  /** A connection that breaks after this long starts a new outage, with a fresh search timeout. */
  private static final long STABLE_AFTER = Timer.SECOND;

  private final LockOptions options;
  private final Work work;
  private final long lease;
  private final long waitEnd;
  private final long tag;
  private final Outcome<Grant> outcome;
  private final List<Long> oldConnections = new ArrayList<>();
  private Call current;
  private boolean mayQueue;
  private boolean overdue;

  Waiter(
      Core core, String key, LockOptions options, Work work, long waitEnd, Outcome<Grant> outcome) {
    super(core, key);
    this.options = options;
    this.work = work;
    this.waitEnd = waitEnd;
    this.outcome = outcome;
    lease = Math.max(options.lease().toNanos(), options.atLeast().toNanos());
    tag = core.nextAcquireTag();
  }

  @Override
  long send(Connection connection) {
    long wait = waitEnd == Timer.NEVER ? Timer.NEVER : Math.max(0, waitEnd - core.now());
    mayQueue = wait > 0;
    overdue = false;
    connection.giveUp(oldConnections);
    String arguments =
        Wire.time(lease) + Wire.limitSuffix(options.limit()) + " " + Wire.waitField(wait) + " ";
    current = connection.send('A', tag, arguments, key, this::ended);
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

  private void ended(Call call, Reply reply) {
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
      core.router.turnedAway(connection, reply);
      retry(connection);
    } else {
      finish();
      switch (reply.kind) {
        case 'A' -> granted(connection, reply);
        case 'T' -> timedOut(connection);
        default -> refused(connection, reply);
      }
    }
  }

  private void granted(Connection connection, Reply reply) {
    Grant grant = new Grant(core, key, reply.token, options, work, abandoned(connection));
    grant.lease.begin(lease, reply.notBefore, mayQueue);
    outcome.accept(grant, null);
  }

  private void timedOut(Connection connection) {
    core.replay.abandon(abandoned(connection));
    Consumer<Reply> fail =
        lookup ->
            outcome.accept(
                null,
                new LockTimeoutException(
                    key,
                    lookup == null ? null : lookup.holder,
                    core.grants.exclude(key, options.limit())));
    if (options.looksUpHolder()) {
      HolderLookup.start(core, connection, key, options.limit(), fail);
    } else {
      fail.accept(null);
    }
  }

  /** Only this attempt was refused. An earlier one may still wait or hold the key. */
  private void refused(Connection connection, Reply reply) {
    String tooLong =
        (lease > options.lease().toNanos() ? "the at-least time" : "the lease")
            + Refusals.OVER_MAX_LEASE;
    if (!reply.isBadLease()) {
      withdraw(Refusals.of(reply));
    } else if (options.limit() == 1) {
      withdraw(Refusals.of(reply, tooLong));
    } else {
      // An older server reads the limit as part of the lease. It rejects the lookup too.
      HolderLookup.start(
          core,
          connection,
          key,
          1,
          lookup -> {
            String reason =
                lookup == null ? tooLong + ", or " + Refusals.TOO_OLD_FOR_LIMITS : tooLong;
            withdraw(Refusals.of(reply, connection.tooOld ? Refusals.TOO_OLD_FOR_LIMITS : reason));
          });
    }
  }

  private void withdraw(RuntimeException cause) {
    Connection last = current == null ? null : current.connection();
    core.replay.abandon(abandoned(last));
    if (last != null) {
      current.forget();
      remember(oldConnections, last.number);
    }
    boolean noServer =
        cause instanceof LockUnavailableException
            || (Refusals.rejectsClient(cause) && !core.router.hasUsable());
    boolean awaitsCleanup = !oldConnections.isEmpty() && !noServer;
    if (!oldConnections.isEmpty()) {
      Outcome<Void> cleaned =
          awaitsCleanup ? Bounded.failAfterCleanup(core.reactor, outcome, cause) : Core.IGNORE;
      new Withdrawal(core, key, tag, lease, oldConnections, cleaned).startOn(last);
    }
    if (!awaitsCleanup) {
      outcome.accept(null, cause);
    }
  }

  private Replay.Abandoned abandoned(Connection last) {
    return oldConnections.isEmpty()
        ? null
        : new Replay.Abandoned(key, tag, List.copyOf(oldConnections), last, lease);
  }
}
