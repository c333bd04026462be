package io.github.caddylock.internal.core;

import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockOptions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** Acquires one or more keys in order, all or none. */
public final class Acquisition implements Cancellable {
  private final Core core;
  private final List<String> keys;
  private final LockOptions options;
  private final Work work;
  private final long waitEnd;
  private final Outcome<List<Grant>> outcome;
  private final List<Grant> grants = new ArrayList<>(1);
  private Waiter waiter;

  /** Why the acquisition fails once its waiter has withdrawn, or null. */
  private RuntimeException cancelled;

  private boolean ended;

  private Acquisition(
      Core core, List<String> keys, LockOptions options, Work work, Outcome<List<Grant>> outcome) {
    this.core = core;
    this.keys = keys;
    this.options = options;
    this.work = work;
    this.outcome = outcome;
    waitEnd = options.maxWait().map(wait -> core.now() + wait.toNanos()).orElse(Timer.NEVER);
  }

  /** Starts to acquire valid, sorted and distinct keys. */
  public static Cancellable start(
      Core core, List<String> keys, LockOptions options, Work work, Outcome<List<Grant>> outcome) {
    Acquisition acquisition = new Acquisition(core, keys, options, work, outcome);
    acquisition.next();
    return acquisition;
  }

  @Override
  public void cancel(RuntimeException cause) {
    if (waiter == null) {
      fail(cause);
    } else if (cancelled == null) {
      cancelled = cause;
      waiter.abort(cause);
    }
  }

  private void next() {
    // The at-least time counts from the last grant.
    LockOptions step =
        grants.size() == keys.size() - 1 ? options : options.withAtLeast(Duration.ZERO);
    waiter = new Waiter(core, keys.get(grants.size()), step, work, waitEnd, this::granted);
    waiter.start();
  }

  private void granted(Grant grant, RuntimeException failure) {
    waiter = null;
    if (failure != null) {
      fail(cancelled != null ? cancelled : failure);
      return;
    }
    grants.add(grant);
    if (grants.size() < keys.size()) {
      grant.lease.renewUntilAligned();
    }
    if (grant.lease.isGuessed()) {
      // A process that was paused while it waited could otherwise work beside the next holder.
      grant.renew(options.lease().toNanos(), (none, ignored) -> confirmed(grant));
    } else {
      proceed(grant);
    }
  }

  private void confirmed(Grant grant) {
    if (ended) {
      return;
    }
    if (core.isClosing()) {
      fail(new LockClientClosedException());
    } else if (grant.isHeld()) {
      proceed(grant);
    } else {
      grants.remove(grant);
      grant.discard(
          (none, ignored) -> {
            if (!ended) {
              next();
            }
          });
    }
  }

  private void proceed(Grant latest) {
    if (grants.size() < keys.size()) {
      latest.onEnd(() -> cancel(latest.failure()));
      if (!ended) {
        next();
      }
    } else if (grants.size() == 1 || (options.renews() && options.atLeast().isZero())) {
      succeed();
    } else {
      List<Grant> earlier = grants.subList(0, grants.size() - 1);
      Gathered aligned =
          new Gathered(
              earlier.size(),
              (none, failure) -> {
                if (failure == null) {
                  succeed();
                } else {
                  fail(failure);
                }
              });
      earlier.forEach(grant -> grant.lease.alignWith(latest.lease, aligned));
    }
  }

  private void succeed() {
    for (Grant grant : grants) {
      if (grants.size() > 1 && !grant.isHeld()) {
        fail(grant.failure());
      }
    }
    if (!ended) {
      ended = true;
      grants.forEach(Grant::enforceBounds);
      outcome.accept(grants, null);
    }
  }

  private void fail(RuntimeException cause) {
    if (ended) {
      return;
    }
    ended = true;
    if (grants.isEmpty()) {
      outcome.accept(null, cause);
    } else {
      Grant.discardAll(grants, Bounded.failAfterCleanup(core.reactor, outcome, cause));
    }
  }
}
