package io.github.caddylock.internal.core;

import io.github.caddylock.LockEvent;
import io.github.caddylock.LockException;
import io.github.caddylock.LockLostException;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockRefusedException;
import io.github.caddylock.internal.config.Durations;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;

/**
 * The deadline and the renewals of a grant. Renewals run one at a time, so that the client knows
 * which one the server applied last.
 */
final class Lease {
  /** The connections on which a renewal may still be in transit. */
  private final List<Long> unansweredConnections = new ArrayList<>();

  private final Core core;
  private final Grant grant;
  private final Timer timer;
  private final long wantedMargin;

  /** The running renewal, followed by the queued ones. */
  private final List<Renewal> renewals = new ArrayList<>();

  private long shortestUnanswered = Timer.NEVER;
  private long lastUnanswered = Timer.LONG_AGO;
  private long length;
  private boolean automatic;
  private boolean guessed;
  private boolean stopped;
  private long renewAt;
  private long grantTook;

  /** Why the last renewal failed, or null. */
  private RuntimeException lastFailure;

  /** The end of the at-least time, which every lease must reach. */
  private long keepUntil;

  /** When the lease ends. Unless guessed, it is never later than at the server. */
  private long deadline;

  /** How long before the deadline the lock counts as lost. */
  private long margin;

  Lease(Core core, Grant grant, LockOptions options) {
    this.core = core;
    this.grant = grant;
    length = options.lease().toNanos();
    wantedMargin = options.margin().toNanos();
    margin = marginFor(length);
    automatic = options.renews();
    keepUntil = core.now() + options.atLeast().toNanos();
    timer = core.timer(this::tick);
  }

  /**
   * Starts a lease that the server granted between {@code earliest} and now. If that span is long,
   * the lease is renewed at once. Until then the client guesses that half of the time until the
   * loss remains. A grant that took over half of that time counts as a guess too, because a renewal
   * that is as slow would come too late.
   */
  void begin(long granted, long earliest, boolean mayHaveQueued) {
    long now = core.now();
    grantTook = now - earliest;
    long half = (granted - margin) / 2;
    guessed = mayHaveQueued && grantTook > half;
    deadline = (guessed ? now - half : earliest) + granted;
    if (grantTook > length / 10 || length > cap()) {
      renewAt = now;
    } else {
      renewAt = automatic ? earliest + length / 3 - margin : Timer.NEVER;
    }
    schedule();
  }

  boolean isGuessed() {
    return guessed;
  }

  /** Returns how long the grant took. That may include a wait for another holder. */
  long grantTook() {
    return grantTook;
  }

  /** Reports whether the holder must stop, because at most the margin is left. */
  boolean isOver() {
    return left() <= margin;
  }

  long left() {
    return deadline - core.now();
  }

  /** Returns what keeps the lease from being renewed, or null if the client knows of nothing. */
  RuntimeException obstacle() {
    if (!core.router.hasUsable()) {
      return automatic || !renewals.isEmpty() ? core.router.unavailable() : lastFailure;
    }
    return lastFailure == null && !renewals.isEmpty() ? core.router.unavailable() : lastFailure;
  }

  long length() {
    return length;
  }

  long keepUntil() {
    return keepUntil;
  }

  /** Keeps an earlier key of several alive, even if its options turn renewal off. */
  void renewUntilAligned() {
    automatic = true;
    renewBy(deadline - margin - length / 3 * 2);
  }

  /** Restarts the lease as if it had been granted together with the last key. */
  void alignWith(Lease last, Outcome<Void> outcome) {
    automatic = last.automatic;
    keepUntil = last.keepUntil;
    renew(length, outcome);
  }

  void renewBy(long instant) {
    renewAt = Math.min(renewAt, instant);
    schedule();
  }

  Cancellable renew(long wanted, Outcome<Void> outcome) {
    if (!grant.isLeased()) {
      outcome.accept(null, grant.failure());
      return cause -> {};
    }
    Renewal renewal = new Renewal(wanted, outcome);
    renewals.add(renewal);
    if (renewals.size() == 1) {
      renewal.begin();
    }
    return renewal;
  }

  /**
   * Makes a request take effect after the unanswered renewals. Their server may only be slow, so
   * their connections get as long as a ping. The lock matters more than a connection, so they get
   * at most half of its time.
   */
  void overtake(Repeatable request) {
    long halfTime = core.now() + (left() - margin) / 2;
    request.toGiveUp = List.copyOf(unansweredConnections);
    request.giveUpAt = Math.min(lastUnanswered + core.settings.pingTimeout(), halfTime);
  }

  /**
   * Returns the longest lease to request. Only a lease that the client renews is safe to shorten.
   */
  private long cap() {
    return automatic ? core.leaseCap() : Timer.NEVER;
  }

  private long marginFor(long lease) {
    return Math.min(wantedMargin, Durations.maxMargin(lease));
  }

  void shortenForExit() {
    if (length > cap()) {
      tick();
    }
  }

  void restoreAfterExit() {
    if (automatic) {
      tick();
    }
  }

  /** Ends the automatic renewals, and restores the full lease if the exit may have shortened it. */
  void handOver(Outcome<Void> outcome) {
    boolean shortened = cap() != Timer.NEVER;
    automatic = false;
    if (shortened && !stopped) {
      renew(length, outcome);
    } else {
      outcome.accept(null, null);
    }
  }

  void stop() {
    stopped = true;
    timer.cancel();
    while (!renewals.isEmpty()) {
      renewals.get(0).cancel(grant.failure());
    }
  }

  /** Drops the renewals, which a failed step may have left stuck, and schedules a new one. */
  void restart(RuntimeException cause) {
    while (!renewals.isEmpty()) {
      renewals.get(0).cancel(cause);
    }
    renewBy(automatic ? core.now() : Timer.NEVER);
  }

  private void schedule() {
    if (!stopped) {
      long lostAt = deadline - margin;
      timer.at(renewals.isEmpty() ? Math.min(renewAt, lostAt) : lostAt);
    }
  }

  private void tick() {
    grant.releaseIfAbandoned();
    if (grant.isLeased()) {
      renew(length, (none, failure) -> retryAfter(failure));
    }
  }

  private void retryAfter(RuntimeException failure) {
    if (failure == null || stopped) {
      return;
    }
    core.reactor.log(
        Level.WARNING,
        "could not renew the lock on \"" + grant.key() + "\": " + failure.getMessage());
    long pause = Math.min(Operation.RETRY_INTERVAL, length / 10 + Timer.MILLISECOND);
    // A refusal is likely to recur.
    renewAt =
        core.now()
            + (failure instanceof LockRefusedException ? Math.max(pause, left() / 10) : pause);
    schedule();
  }

  private final class Renewal extends Repeatable implements Cancellable {
    private final long wanted;
    private final Outcome<Void> outcome;
    private final long began = grant.work().trace.start();
    private long capped;
    private long requested;
    private long oldDeadline;
    private long oldMargin;
    private long firstSent;

    Renewal(long wanted, Outcome<Void> outcome) {
      super(Lease.this.core, 'K', grant.key());
      this.wanted = wanted;
      this.outcome = outcome;
      isCleanup = true;
      outlastsRefusal = true;
    }

    void begin() {
      capped = Math.min(wanted, cap());
      requested = Math.max(capped, keepUntil - core.now());
      oldDeadline = deadline;
      oldMargin = margin;
      attemptTimeout =
          Math.max(Timer.MILLISECOND, Math.min(attemptTimeout, Math.min(length, cap()) / 6));
      if (requested > shortestUnanswered) {
        // A shorter renewal could arrive later and cut the lease unnoticed.
        overtake(this);
      }
      schedule();
      start();
    }

    @Override
    public void cancel(RuntimeException cause) {
      abort(cause);
      if (renewals.remove(this)) { // It was still queued, or its reply has ended the lock.
        report(cause);
      }
    }

    @Override
    String arguments() {
      return grant.token() + " " + Wire.time(requested) + " ";
    }

    /** While a server may have executed an attempt, the earlier of the two deadlines applies. */
    @Override
    void countAttempt(int delta) {
      if (attempts == 0) {
        firstSent = core.now();
      }
      super.countAttempt(delta);
      deadline = attempts == 0 ? oldDeadline : Math.min(oldDeadline, firstSent + requested);
      margin = attempts == 0 ? oldMargin : Math.min(oldMargin, marginFor(requested));
      schedule();
    }

    @Override
    void answered(Call call, Reply reply) {
      if (!toGiveUp.isEmpty()) {
        unansweredConnections.clear();
        shortestUnanswered = Timer.NEVER;
      }
      if (reply.isNotHeld()) {
        grant.lose(Grant.reason(reply.isTaken()), null); // This cancels all renewals.
      } else if (reply.isError()) {
        countAttempt(-1);
        failed(Refusals.of(reply));
      } else {
        length = wanted;
        deadline = call.sent() + requested;
        margin = marginFor(capped);
        renewAt = automatic ? call.sent() + capped / 3 - margin : Timer.NEVER;
        end(null);
      }
    }

    @Override
    void failed(RuntimeException cause) {
      if (automatic && deadline < oldDeadline) {
        renewAt = core.now();
      }
      end(cause);
    }

    private void end(RuntimeException failure) {
      for (long number : unanswered) {
        remember(unansweredConnections, number);
        lastUnanswered = core.now();
        shortestUnanswered = Math.min(shortestUnanswered, requested);
      }
      renewals.remove(this);
      lastFailure = failure instanceof LockException ? failure : null;
      if (!stopped && !renewals.isEmpty()) {
        renewals.get(0).begin();
      }
      schedule();
      report(failure);
    }

    /** A renewal that the release overtakes has not failed, so the hook does not hear of it. */
    private void report(RuntimeException failure) {
      if (!stopped || failure instanceof LockLostException) {
        grant.trace(LockEvent.Kind.RENEW, began, failure);
      }
      outcome.accept(null, failure);
    }
  }
}
