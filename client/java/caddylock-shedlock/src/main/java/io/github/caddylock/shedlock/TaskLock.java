package io.github.caddylock.shedlock;

import static java.lang.System.Logger.Level.WARNING;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockException;
import io.github.caddylock.LockLostException;
import io.github.caddylock.LockNotHeldException;
import io.github.caddylock.LockRefusedException;
import io.github.caddylock.LockUnavailableException;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.Set;
import net.javacrumbs.shedlock.core.ClockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;

/**
 * ShedLock's handle of a lock. An unlock or a successful extension uses the handle up.
 *
 * <p>It does not extend AbstractSimpleLock, which rejects an unlock after an extension has found
 * the lock lost. ShedLock makes that call, and the rejection would replace the task's outcome.
 */
final class TaskLock implements SimpleLock {
  private static final System.Logger LOG = System.getLogger(CaddylockLockProvider.class.getName());
  private static final Duration MAX_RETRY_TIME = Duration.ofMinutes(1);
  private static final long RETRY_PAUSE_MILLIS = 200;

  private final LockClient client;
  private final Lock grant;
  private final LockConfiguration config;
  private final Runnable forgetToken;
  private volatile boolean usedUp;

  TaskLock(LockClient client, Lock grant, LockConfiguration config, Runnable forgetToken) {
    this.client = client;
    this.grant = grant;
    this.config = config;
    this.forgetToken = forgetToken;
  }

  static Duration lease(LockConfiguration config) {
    if (config.getLockAtMostFor().isZero()) {
      throw new IllegalArgumentException(
          "lockAtMostFor of the lock \""
              + config.getName()
              + "\" is zero; write a time longer than the task takes");
    }
    return config.getLockAtMostFor();
  }

  @Override
  public void unlock() {
    checkUsable();
    usedUp = true;
    forgetToken.run();
    // A shutdown interrupts tasks. Wait for the release anyway, because the JVM may exit next.
    boolean interrupted = Thread.interrupted();
    try {
      release();
    } catch (LockNotHeldException | LockLostException e) {
      LOG.log(
          WARNING,
          "the lock \"{0}\" ended before its task, so runs may have overlapped (lockAtMostFor is"
              + " {1}): {2}",
          config.getName(),
          config.getLockAtMostFor(),
          e.getMessage());
    } catch (LockException e) {
      LOG.log(
          WARNING,
          "cannot release the lock \"{0}\", so it may stay locked until {1}: {2}",
          config.getName(),
          config.getLockAtMostUntil(),
          e.getMessage());
    } finally {
      grant.detach();
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  @Override
  public Optional<SimpleLock> extend(Duration lockAtMostFor, Duration lockAtLeastFor) {
    checkUsable();
    var next =
        new LockConfiguration(ClockProvider.now(), config.getName(), lockAtMostFor, lockAtLeastFor);
    try {
      renewThroughOutage(lease(next));
    } catch (LockLostException e) {
      return Optional.empty();
    } catch (LockException | InterruptedException e) {
      RuntimeException failure = Failures.translate("extend", next, e);
      // KeepAliveLockProvider's executor would swallow the exception.
      LOG.log(WARNING, failure.getMessage());
      throw failure;
    }
    usedUp = true;
    return Optional.of(new TaskLock(client, grant, next, forgetToken));
  }

  private void release() {
    if (isLost()) {
      grant.release(); // Unlike a release by token, it spares a copy of this process.
    } else {
      client.releaseAfter(
          grant.key(),
          grant.token(),
          timeUntil(config.getLockAtLeastUntil(), config.getLockAtLeastFor()));
    }
  }

  private boolean isLost() {
    try {
      grant.check();
      return false;
    } catch (LockException ended) {
      return ended instanceof LockLostException;
    }
  }

  /** Retries, because KeepAliveLockProvider never extends a lock again after one failure. */
  private void renewThroughOutage(Duration lease) throws InterruptedException {
    long deadline =
        System.nanoTime() + timeUntil(config.getLockAtMostUntil(), MAX_RETRY_TIME).toNanos();
    while (true) {
      try {
        renew(lease);
        return;
      } catch (LockUnavailableException | LockRefusedException e) {
        if (!mayPass(e) || System.nanoTime() - deadline >= 0) {
          throw e;
        }
        Thread.sleep(RETRY_PAUSE_MILLIS);
      }
    }
  }

  private void renew(Duration lease) throws InterruptedException {
    try {
      grant.renew(lease);
    } catch (LockClientClosedException closing) {
      client.renew(grant.key(), grant.token(), lease); // It works while close waits for the task.
    }
  }

  /** A refused token or certificate passes when its file is renewed. */
  private static boolean mayPass(LockException failure) {
    return !(failure instanceof LockRefusedException refused)
        || Set.of("denied", "cert-revoked").contains(refused.code());
  }

  /** Returns a time from zero to max, even if ShedLock's wall clock was set back. */
  private static Duration timeUntil(Instant end, Duration max) {
    Duration left = Duration.between(ClockProvider.now(), end);
    if (left.isNegative()) {
      return Duration.ZERO;
    }
    return left.compareTo(max) < 0 ? left : max;
  }

  private void checkUsable() {
    if (usedUp) {
      throw new IllegalStateException(
          "the lock \""
              + config.getName()
              + "\" was already unlocked or extended; after extend, use the lock that it returns");
    }
  }
}
