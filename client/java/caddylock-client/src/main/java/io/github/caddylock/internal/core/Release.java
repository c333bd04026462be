package io.github.caddylock.internal.core;

import io.github.caddylock.LockLostException;
import io.github.caddylock.LockOptions;
import java.lang.System.Logger.Level;
import java.util.List;

/** Frees a key, now or at a later time. */
final class Release extends Repeatable {
  /** How long a caller waits for a release. */
  static final long TIMEOUT = 5 * Timer.SECOND;

  private final long token;
  private final long keepUntil;
  private final long changesBefore;
  private final Timer patience;
  private Outcome<Void> outcome;
  private long replayUntil;
  private String facts = "";

  /** Marks the release of a lock with an at-least time, so that the server records a run. */
  boolean endsRun;

  /** The lock's acquire, if replays will cancel it after this release. It is usually null. */
  Replay.Abandoned acquire;

  /** If {@code keepUntil} is not 0, the request is a last renewal that ends the lease then. */
  Release(Core core, String key, long token, long keepUntil, Outcome<Void> outcome) {
    super(core, keepUntil == 0 ? 'R' : 'K', key);
    this.token = token;
    this.keepUntil = keepUntil;
    this.outcome = outcome;
    isCleanup = true;
    changesBefore = core.replay.changes();
    patience = core.timer(this::dismissCaller);
  }

  /** Makes the release tell the server how a scheduled job has ended. */
  void report(String result) {
    facts = "+outcome=" + result;
  }

  /** Starts the release, which continues in the background while the lease lasts. */
  void start(long leaseLeft) {
    searchTimeout = Math.max(TIMEOUT, leaseLeft);
    advice = "";
    replayUntil = Math.max(replayUntil, core.now() + searchTimeout);
    patience.after(TIMEOUT);
    start();
  }

  /** Starts the release of another process's lock. A replay assumes the default lease. */
  void startWithUnknownLease() {
    replayUntil = core.now() + LockOptions.defaults().lease().toNanos();
    start(0);
  }

  /** Drops the release, because a copy of the process may still work under the lock. */
  void leaveToCopy() {
    abort(new LockLostException(key, token, LockLostException.Reason.COPIED));
  }

  @Override
  String facts() {
    return endsRun ? "+final" + facts : facts;
  }

  @Override
  String arguments() {
    return keepUntil == 0
        ? token + " "
        : token + " " + Wire.time(Math.max(1, keepUntil - core.now())) + " ";
  }

  @Override
  void answered(Call call, Reply reply) {
    // An earlier attempt may have released the lock.
    RuntimeException failure =
        reply.isNotHeld() && attempts > 1 ? null : Refusals.forToken(reply, token);
    if (failure == null && keepUntil == 0) {
      core.replay.released(key, token, replayUntil);
    }
    if (acquire != null && core.replay.changes() != changesBefore) {
      // A node became active during the release, so its replay has missed the acquire.
      List<Long> connections = acquire.toGiveUp();
      new Withdrawal(core, key, acquire.tag(), acquire.lease(), connections, Core.IGNORE).start();
    }
    patience.cancel();
    outcome.accept(null, failure);
  }

  @Override
  void failed(RuntimeException cause) {
    patience.cancel();
    core.reactor.log(
        Level.WARNING,
        "could not release \""
            + key
            + "\", so it may stay locked until its lease ends: "
            + cause.getMessage());
    outcome.accept(null, cause);
  }

  private void dismissCaller() {
    isCleanup = false; // The caller has waited, so closing the client does not wait again.
    Outcome<Void> caller = outcome;
    outcome = Core.IGNORE;
    caller.accept(null, core.router.unavailable());
  }
}
