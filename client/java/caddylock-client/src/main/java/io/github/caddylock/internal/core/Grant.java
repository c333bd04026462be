package io.github.caddylock.internal.core;

import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockLostException;
import io.github.caddylock.LockNotHeldException;
import io.github.caddylock.LockOptions;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;

/** A granted lock, from the grant to its end. Its {@link Lease} keeps it alive. */
public final class Grant {
  private enum State {
    HELD,
    RELEASED,
    CLIENT_CLOSED,
    LOST
  }

  final Lease lease;

  private final Core core;
  private final String key;
  private final long token;
  private final Replay.Abandoned toAbandon;
  private final List<Runnable> endListeners = new ArrayList<>();
  private State state = State.HELD;
  private LockLostException.Reason lossReason;
  private Timer atMost;

  /** Whether the caller got the lock. Until then no work has run, so the at-least time is void. */
  private boolean delivered;

  private boolean releaseCalled;

  Grant(Core core, String key, long token, LockOptions options, Replay.Abandoned toAbandon) {
    this.core = core;
    this.key = key;
    this.token = token;
    this.toAbandon = toAbandon;
    lease = new Lease(core, this, options);
    core.grants.add(this);
  }

  /** Releases locks that no caller will get. */
  public static void discardAll(List<Grant> grants, Outcome<Void> outcome) {
    Gathered all = new Gathered(grants.size(), outcome);
    grants.forEach(grant -> grant.discard(all));
  }

  /** Returns the key. It needs no mutex. */
  public String key() {
    return key;
  }

  /** Returns the token. It needs no mutex. */
  public long token() {
    return token;
  }

  /** Reports whether the lock is held. It reads the clock, because the timer may be late. */
  public boolean isHeld() {
    if (lease.left() <= 0) {
      lose(LockLostException.Reason.LEASE_OVER);
    }
    return state == State.HELD;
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
    return switch (state) {
      case HELD -> null;
      case LOST -> new LockLostException(key, token, lossReason);
      case CLIENT_CLOSED -> new LockClientClosedException();
      case RELEASED ->
          new IllegalStateException("the lock on \"" + key + "\" was released or detached");
    };
  }

  /**
   * Calls the listener under the mutex if the lock is lost or the client closes, or now if that has
   * happened.
   */
  public void onEnd(Runnable listener) {
    if (isHeld()) {
      endListeners.add(listener);
    } else if (state != State.RELEASED) {
      listener.run();
    }
  }

  /** Requests a new lease. */
  public Cancellable renew(long length, Outcome<Void> outcome) {
    return lease.renew(length, outcome);
  }

  /** Ends the lock without releasing it. */
  public void detach(Outcome<Void> outcome) {
    lease.handOver(
        (none, failure) -> {
          releaseCalled |= end(State.RELEASED);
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
    if (keptUntil() == 0) {
      core.replay.abandon(toAbandon);
    }
    if (isHeld()) {
      end(State.RELEASED);
      newRelease((none, failure) -> outcome.accept(null, asLoss(failure))).start(lease.left());
    } else if (lossReason == LockLostException.Reason.LEASE_OVER) {
      // An unanswered renewal may have extended the lease at the server.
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

  void enforceBounds(LockOptions options) {
    delivered = true;
    if (options.atMost().isPresent() && state == State.HELD) {
      atMost =
          core.timer(
              () -> {
                lose(LockLostException.Reason.HELD_TOO_LONG);
                newRelease(Core.IGNORE).start(lease.left());
              });
      atMost.after(options.atMost().get().toNanos());
    }
  }

  void clientClosed() {
    if (state == State.HELD) {
      isHeld(); // An expired lock must still report its loss.
      end(State.CLIENT_CLOSED);
      newRelease(Core.IGNORE).start(0);
    }
  }

  void lose(LockLostException.Reason reason) {
    if (state == State.HELD) {
      lossReason = reason;
      end(State.LOST);
      core.reactor.log(Level.WARNING, failure().getMessage());
    }
  }

  static LockLostException.Reason reason(boolean taken) {
    return taken ? LockLostException.Reason.TAKEN : LockLostException.Reason.NOT_HELD;
  }

  private boolean end(State next) {
    if (state != State.HELD) {
      return false;
    }
    state = next;
    core.grants.remove(this);
    if (atMost != null) {
      atMost.cancel();
    }
    lease.stop();
    if (next != State.RELEASED) {
      endListeners.forEach(Runnable::run);
    }
    endListeners.clear();
    return true;
  }

  private long keptUntil() {
    return delivered && lease.keepUntil() > core.now() ? lease.keepUntil() : 0;
  }

  private Release newRelease(Outcome<Void> outcome) {
    long until = keptUntil();
    Release release = new Release(core, key, token, until, outcome);
    if (until != 0) {
      release.toGiveUp = lease.unansweredConnections; // A late renewal would extend the lease.
    }
    return release;
  }

  private RuntimeException asLoss(RuntimeException failure) {
    return failure instanceof LockNotHeldException notHeld
        ? new LockLostException(key, token, reason(notHeld.isTaken()))
        : failure;
  }
}
