package io.github.caddylock.internal.core;

import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockEvent.Kind;
import io.github.caddylock.LockLostException;
import io.github.caddylock.LockNotHeldException;
import io.github.caddylock.LockOptions;
import io.github.caddylock.internal.config.ClientId;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/** A granted lock, from the grant to its end. Its {@link Lease} keeps it alive. */
public final class Grant {
  private enum State {
    HELD,
    RELEASED,
    LOST
  }

  /** The state of a task that reports its outcome. */
  private enum Run {
    NONE,
    RUNNING,
    SUCCEEDED,
    FAILED
  }

  static {
    // A class whose first use meets a full heap stays unusable, and a loss needs these.
    LockLostException.Reason.values();
    Kind.values();
    Level.values();
  }

  final Lease lease;
  volatile boolean ofPool;

  private final Core core;
  private final String key;
  private final long token;
  private final LockOptions options;
  private final ClientId grantedTo;
  private final Work work;
  private final Replay.Abandoned toAbandon;
  private final List<Runnable> endListeners = new ArrayList<>();
  private State state = State.HELD;
  private Run run = Run.NONE;
  private LockLostException.Reason lossReason;
  private RuntimeException lossCause;
  private Timer atMost;
  private long heldTooLongAt = Timer.NEVER;

  /** When the hook learned of the lock. Without that acquire event it gets no others. */
  private long acquiredAt = Timer.NEVER;

  /** Whether the caller got the lock. Until then no work has run, so the at-least time is void. */
  private boolean delivered;

  /** Whether the holder was told that the client closes. The lease outlives that. */
  private boolean toldClosed;

  private boolean releaseCalled;

  /** Whether the lease was seen to be over. A late reply to a renewal does not undo that. */
  private boolean overdue;

  private volatile boolean abandoned;

  /** Whether an acquire of several keys has failed, so that this grant is no run of a job. */
  boolean unstarted;

  private volatile boolean scheduled;

  Grant(
      Core core,
      String key,
      long token,
      LockOptions options,
      Work work,
      Replay.Abandoned toAbandon) {
    this.options = options;
    this.work = work;
    this.core = core;
    this.key = key;
    this.token = token;
    this.toAbandon = toAbandon;
    scheduled = !options.atLeast().isZero();
    grantedTo = core.identity.id();
    lease = new Lease(core, this, options);
    core.grants.add(this);
  }

  /** Releases locks that no caller will get. */
  public static void discardAll(List<Grant> grants, Outcome<Void> outcome) {
    Gathered all = new Gathered(grants.size(), outcome);
    grants.forEach(grant -> grant.discard(all));
  }

  /** Returns the threads that may work under the lock. It needs no mutex. */
  public Work work() {
    return work;
  }

  /** Returns the key. It needs no mutex. */
  public String key() {
    return key;
  }

  /** Returns the token. It needs no mutex. */
  public long token() {
    return token;
  }

  /** Reports whether the holder may go on working. */
  public boolean isHeld() {
    return isLeased() && !toldClosed;
  }

  /** Returns the rest of the lease, or 0 after the end. */
  public long leaseLeft() {
    return isHeld() ? Math.max(0, lease.left()) : 0;
  }

  /**
   * Returns why the lock ended, or null. Each exception is new, because try-with-resources cannot
   * suppress one by itself.
   */
  public RuntimeException failure() {
    isHeld();
    // A switch would need a class of its own, which a full heap could break.
    if (state == State.LOST) {
      return new LockLostException(key, token, lossReason, lossCause);
    }
    if (toldClosed) {
      return new LockClientClosedException();
    }
    return state == State.HELD
        ? null
        : new IllegalStateException("the lock on \"" + key + "\" was released or detached");
  }

  /**
   * Calls the listener under the mutex if the lock is lost or the client closes, or now if that has
   * happened. The listener must ignore further calls.
   */
  public void onEnd(Runnable listener) {
    if (isHeld()) {
      endListeners.add(listener);
    } else if (state == State.LOST || toldClosed) {
      listener.run();
    }
  }

  /** Reports whether the lock is scheduled, monitored or from a pool. It needs no mutex. */
  public boolean reportsOutcome() {
    return scheduled || ofPool || options.monitor().isPresent();
  }

  /** Makes the release report how the job has ended, as far as that is known by then. */
  public void beginRun() {
    run = Run.RUNNING;
  }

  /** Records how the job has ended. */
  public void endRun(boolean succeeded) {
    run = succeeded ? Run.SUCCEEDED : Run.FAILED;
  }

  /** Reports whether a loss or the client's close has ended the lock. */
  public boolean isTakenAway() {
    return !isHeld() && (state == State.LOST || toldClosed);
  }

  /**
   * Looks at the clock, and reports whether the holder must stop. It allocates nothing, so it
   * leaves the rest of a loss to a later step.
   */
  public boolean checkEnd() {
    if (state != State.HELD) {
      return state == State.LOST || toldClosed;
    }
    overdue |= lease.isOver();
    return overdue || toldClosed || heldTooLongAt <= core.now();
  }

  /**
   * Makes the next renewal release the lock instead, because an error has kept the holder from
   * releasing it. It needs no mutex and no memory.
   */
  public void abandon() {
    abandoned = true;
  }

  /** Requests a new lease. */
  public Cancellable renew(long length, Outcome<Void> outcome) {
    if (toldClosed) {
      outcome.accept(null, failure());
      return cause -> {};
    }
    return lease.renew(length, outcome);
  }

  /** Asks for the lock's place among the holders of its key. See {@link Requests#rank}. */
  public Cancellable rank(Outcome<Rank> outcome) {
    return Requests.rank(core, key, token, outcome);
  }

  /** Ends the lock without releasing it. */
  public void detach(Outcome<Void> outcome) {
    lease.handOver(
        (none, failure) -> {
          releaseCalled |= end(State.RELEASED) && !toldClosed;
          outcome.accept(null, failure);
        });
  }

  /** Ends and releases the lock. Only the first call can fail. */
  public void release(Outcome<Void> outcome) {
    if (releaseCalled) {
      outcome.accept(null, null);
      return;
    }
    releaseCalled = true;
    if (toldClosed && core.isExiting() && options.renews() && work.unseenUntil() != 0) {
      // The halt ends the threads that the task may have left behind, so renew until then.
      outcome.accept(null, failure());
      return;
    }

    Replay.Abandoned acquire = keptUntil() == 0 ? toAbandon : null;
    if (isLeased()) {
      end(State.RELEASED);
      Outcome<Void> released =
          (none, failure) -> {
            // An earlier cancellation could overtake the release, which would then report a loss.
            core.replay.abandon(acquire);
            outcome.accept(null, forHolder(failure));
          };
      Release release = newRelease(released);
      release.acquire = acquire;
      release.start(lease.left());
      return;
    }

    core.replay.abandon(acquire);
    if (lossReason == LockLostException.Reason.LEASE_OVER && grantedTo == core.identity.id()) {
      // An unanswered renewal may have extended the lease at the server. Under an earlier ID, a
      // copy of the process may have.
      Release release = newRelease(Bounded.failAfterCleanup(core.reactor, outcome, failure()));
      release.isCleanup = false;
      release.start(lease.length());
    } else {
      outcome.accept(null, failure());
    }
  }

  void discard(Outcome<Void> outcome) {
    delivered = false;
    release(outcome);
  }

  /** Reports whether the lease runs. It reads the clock, because the timers may be late. */
  boolean isLeased() {
    if (state == State.HELD && (overdue || lease.isOver())) {
      lose(LockLostException.Reason.LEASE_OVER, lease.obstacle());
    } else if (state == State.HELD && heldTooLongAt <= core.now()) {
      heldTooLong();
    }
    return state == State.HELD;
  }

  int limit() {
    return options.limit();
  }

  /** Reports the successful acquire to the hook. */
  void acquired(long start) {
    acquiredAt = work.trace.start();
    trace(Kind.ACQUIRE, start, null);
  }

  void trace(Kind kind, long start, RuntimeException error) {
    if (acquiredAt != Timer.NEVER) {
      work.trace.add(kind, key, token, start, error);
    }
  }

  /** Gives an earlier key of several the at-least time and the renewals of the last. */
  void alignWith(Grant last, Outcome<Void> outcome) {
    scheduled = last.scheduled;
    lease.alignWith(last.lease, outcome);
  }

  void enforceBounds() {
    delivered = true;
    if (options.atMost().isPresent() && state == State.HELD) {
      atMost = core.timer(this::heldTooLong);
      heldTooLongAt = core.now() + options.atMost().get().toNanos();
      atMost.at(heldTooLongAt);
    }
  }

  void tellClosed() {
    if (isLeased()) {
      toldClosed = true;
      tellListeners();
    }
  }

  /**
   * Releases the lock for a closing client unless work may run under it. Reports whether the client
   * must wait for that work, which it cannot for a block that is itself closing the client.
   */
  boolean releaseOrAwait(Set<Thread> closers) {
    if (delivered && !options.releasesOnClose()) {
      return !work.isOwnedByOneOf(closers);
    }
    boolean takenBack = delivered && work.takeBack(closers);
    if (delivered && !takenBack && work.runsOutside(closers)) {
      return true;
    }
    if (end(State.RELEASED)) {
      newRelease(Core.IGNORE).start(lease.left());
    }
    return false;
  }

  void releaseIfAbandoned() {
    if (work.isAbandoned()) {
      delivered = false;
    } else if (!abandoned) {
      return;
    }
    releaseCalled = false;
    release(Core.IGNORE);
  }

  /** Tells the holder what a failed step may have left untold. */
  void finishTelling() {
    if (!isLeased()) {
      lease.stop();
      finishEnd();
    } else if (core.isClosing()) {
      tellClosed();
    }
  }

  void restartTimers(RuntimeException cause) {
    lease.restart(cause);
    if (atMost != null && state == State.HELD) {
      atMost.at(heldTooLongAt);
    }
  }

  void leaveToLease() {
    end(State.RELEASED);
  }

  void lose(LockLostException.Reason reason, RuntimeException cause) {
    if (state == State.HELD) {
      lossReason = reason;
      lossCause = cause;
      end(State.LOST);
      core.reactor.log(Level.WARNING, failure().getMessage());
    }
  }

  static LockLostException.Reason reason(boolean taken) {
    return taken ? LockLostException.Reason.TAKEN : LockLostException.Reason.NOT_HELD;
  }

  private void heldTooLong() {
    lose(LockLostException.Reason.HELD_TOO_LONG, null);
    newRelease(Core.IGNORE).start(lease.left());
  }

  private boolean end(State next) {
    if (state != State.HELD) {
      return false;
    }
    state = next;
    lease.stop();
    trace(Kind.HOLD, acquiredAt, next == State.LOST ? failure() : null);
    finishEnd();
    return true;
  }

  /** The grant leaves the client's set last, so that a recovery finds a holder who was not told. */
  private void finishEnd() {
    if (atMost != null) {
      atMost.cancel();
    }
    if (state == State.LOST) {
      tellListeners();
    }
    endListeners.clear();
    core.grants.remove(this);
  }

  private void tellListeners() {
    List.copyOf(endListeners).forEach(Runnable::run);
    endListeners.clear();
  }

  /** Returns until when the key must stay locked after a release, or 0. */
  private long keptUntil() {
    long unseen = work.unseenUntil();
    if (unseen != 0 && lossReason == LockLostException.Reason.LEASE_OVER) {
      unseen = Math.max(unseen, core.now() + lease.left()); // The work gets the whole margin.
    }

    long until = Math.max(lease.keepUntil(), Math.min(unseen, heldTooLongAt));
    return delivered && until > core.now() ? until : 0;
  }

  private Release newRelease(Outcome<Void> outcome) {
    long until = keptUntil();
    long start = work.trace.start();
    Outcome<Void> traced =
        (none, failure) -> {
          trace(Kind.RELEASE, start, failure);
          outcome.accept(null, failure);
        };
    Release release = new Release(core, key, token, until, traced);
    release.outlastsRefusal = true;
    release.endsRun = delivered && scheduled;
    if (unstarted) {
      release.report("unstarted");
    } else if (run != Run.NONE && isTakenAway()) {
      release.report("failed");
    } else if (run == Run.SUCCEEDED || run == Run.FAILED) {
      release.report(run == Run.SUCCEEDED ? "ok" : "failed");
    }
    if (until != 0) {
      lease.overtake(release); // A late renewal would extend the lease.
      // The last attempt must get its reply while the caller still waits.
      long lastAttempt = core.now() + Release.TIMEOUT - Repeatable.FIRST_ATTEMPT_TIMEOUT;
      release.giveUpAt = Math.min(release.giveUpAt, lastAttempt);
    }
    return release;
  }

  /** Returns what the holder learns from its release. */
  private RuntimeException forHolder(RuntimeException failure) {
    if (failure instanceof LockNotHeldException notHeld) {
      return new LockLostException(key, token, reason(notHeld.isTaken()));
    }
    return toldClosed ? new LockClientClosedException() : failure;
  }
}
