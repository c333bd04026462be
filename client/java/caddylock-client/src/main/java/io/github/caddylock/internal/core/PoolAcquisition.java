package io.github.caddylock.internal.core;

import io.github.caddylock.LockEvent;
import io.github.caddylock.LockOptions;
import java.util.List;

/** Acquires any few members of a pool. The server chooses them. */
public final class PoolAcquisition {
  private final Core core;
  private final Members members;
  private final Work work;
  private final Outcome<List<Grant>> outcome;
  private final long began;

  private PoolAcquisition(Core core, Members members, Work work, Outcome<List<Grant>> outcome) {
    this.core = core;
    this.members = members;
    this.work = work;
    this.outcome = outcome;
    began = work.trace.start();
  }

  /** Starts the acquire. Its grants have the order of the list. */
  public static Cancellable start(
      Core core, Members members, LockOptions options, Work work, Outcome<List<Grant>> outcome) {
    if (options.monitor().isPresent()) {
      throw new IllegalArgumentException(
          "a pool cannot be monitored, because a job needs the same key in every run; remove"
              + " withMonitor");
    }

    members.keys().forEach(core::warnIfMisread);
    PoolAcquisition acquisition = new PoolAcquisition(core, members, work, outcome);
    PoolWaiter waiter = new PoolWaiter(core, members, options, work, acquisition::ended);
    waiter.start();
    return waiter::abort;
  }

  private void ended(List<Grant> grants, RuntimeException failure) {
    if (failure != null) {
      work.trace.add(LockEvent.Kind.ACQUIRE, members.label(), 0, began, failure);
      outcome.accept(null, failure);
      return;
    }

    for (Grant grant : grants) {
      if (!grant.isHeld()) { // The reply took longer than the lease.
        Outcome<List<Grant>> failed = this::ended;
        Grant.discardAll(grants, Bounded.failAfterCleanup(core.reactor, failed, grant.failure()));
        return;
      }
    }

    grants.forEach(grant -> grant.acquired(began));
    grants.forEach(Grant::enforceBounds);
    outcome.accept(grants, null);
  }
}
