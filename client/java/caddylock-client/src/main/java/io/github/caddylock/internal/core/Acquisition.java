package io.github.caddylock.internal.core;

import io.github.caddylock.LeaseTooShortException;
import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockEvent;
import io.github.caddylock.LockOptions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** Acquires one or more keys in order, all or none. */
public final class Acquisition implements Cancellable {
  /** A takeover or a pause costs one or two grants, but a lease that is too short costs all. */
  private static final int MAX_LATE_GRANTS = 5;

  private final Core core;
  private final List<String> keys;
  private final String jobKey;
  private final LockOptions options;
  private final Work work;
  private final long waitEnd;
  private final Outcome<List<Grant>> outcome;
  private final List<Grant> grants = new ArrayList<>(1);
  private KeyWaiter waiter;

  /** The number of keys whose acquire has succeeded, and when the acquire of the next began. */
  private int acquired;

  private long stepStart;

  /** How many grants of the next key were not confirmed, and the least time that one took. */
  private int lateGrants;

  private long roundTrip;

  /** Why the acquisition fails once its waiter has withdrawn, or null. */
  private RuntimeException cancelled;

  private boolean ended;

  private Acquisition(
      Core core,
      List<String> keys,
      String jobKey,
      LockOptions options,
      Work work,
      Outcome<List<Grant>> outcome) {
    this.core = core;
    this.keys = keys;
    this.jobKey = jobKey;
    this.options = options;
    this.work = work;
    this.outcome = outcome;
    stepStart = work.trace.start();
    waitEnd = Waiter.endOfWait(core, options);
  }

  /** Starts to acquire valid, sorted and distinct keys. A monitor applies to {@code jobKey}. */
  public static Cancellable start(
      Core core,
      List<String> keys,
      String jobKey,
      LockOptions options,
      Work work,
      Outcome<List<Grant>> outcome) {
    Acquisition acquisition = new Acquisition(core, keys, jobKey, options, work, outcome);
    if (acquisition.waitEnd > core.now()) {
      keys.forEach(key -> core.grants.warnOfOwnWait(key, options.limit()));
    }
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
    if (ended) {
      return;
    }
    // The at-least time counts from the last grant.
    LockOptions step =
        grants.size() == keys.size() - 1 ? options : options.withAtLeast(Duration.ZERO);
    waiter = new KeyWaiter(core, keys.get(grants.size()), step, work, waitEnd, this::granted);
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
      grant.renew(options.lease().toNanos(), (none, unconfirmed) -> confirmed(grant, unconfirmed));
    } else {
      proceed(grant);
    }
  }

  private void confirmed(Grant grant, RuntimeException failure) {
    if (ended) {
      return;
    }
    if (core.isClosing()) {
      fail(new LockClientClosedException());
    } else if (grant.isHeld() && failure == null) {
      proceed(grant);
    } else if (grant.isHeld()) {
      fail(failure); // The lease is only a guess, so another holder may have the key by now.
    } else {
      startOver(grant);
    }
  }

  private void startOver(Grant late) {
    long took = late.lease.grantTook();
    roundTrip = lateGrants == 0 ? took : Math.min(roundTrip, took);
    lateGrants++;
    if (lateGrants < MAX_LATE_GRANTS) {
      grants.remove(late);
      late.discard((none, ignored) -> next());
      return;
    }

    String lease = options.lease().toMillis() + " ms";
    if (!options.margin().isZero()) {
      lease += ", less a margin of " + options.margin().toMillis() + " ms,";
    }
    String detail =
        "the lease of "
            + lease
            + " ran out "
            + lateGrants
            + " times in a row before a server confirmed it, at a round trip of up to "
            + (roundTrip + Timer.MILLISECOND - 1) / Timer.MILLISECOND
            + " ms; use a longer lease";
    fail(new LeaseTooShortException(late.key(), detail));
  }

  private void proceed(Grant latest) {
    latest.acquired(stepStart);
    acquired++;
    lateGrants = 0;
    stepStart = work.trace.start();
    if (grants.size() < keys.size()) {
      latest.onEnd(() -> cancel(latest.failure()));
      if (latest.key().equals(jobKey) && options.monitor().isPresent() && waitEnd > core.now()) {
        Declaration.start(core, jobKey, options, true, this::next);
      } else {
        next();
      }
    } else if (grants.size() == 1 || (options.renews() && options.atLeast().isZero())) {
      declareJob();
    } else {
      List<Grant> earlier = grants.subList(0, grants.size() - 1);
      Gathered aligned =
          new Gathered(
              earlier.size(),
              (none, failure) -> {
                if (failure == null) {
                  declareJob();
                } else {
                  fail(failure);
                }
              });
      earlier.forEach(grant -> grant.alignWith(latest, aligned));
    }
  }

  /**
   * The caller waits for a declaration, because its release could overtake it on another
   * connection.
   */
  private void declareJob() {
    if (options.monitor().isEmpty()) {
      succeed();
    } else if (!ended) {
      Declaration.start(core, jobKey, options, false, this::declared);
    }
  }

  private void declared() {
    Grant first = grants.get(0);
    if (core.isClosing()) {
      fail(new LockClientClosedException());
    } else if (first.isHeld()) {
      succeed();
    } else {
      fail(first.failure());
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
    if (acquired < keys.size()) {
      work.trace.add(LockEvent.Kind.ACQUIRE, keys.get(acquired), 0, stepStart, cause);
    }
    if (grants.isEmpty()) {
      outcome.accept(null, cause);
    } else {
      grants.forEach(grant -> grant.unstarted = keys.size() > 1);
      Grant.discardAll(grants, Bounded.failAfterCleanup(core.reactor, outcome, cause));
    }
  }
}
