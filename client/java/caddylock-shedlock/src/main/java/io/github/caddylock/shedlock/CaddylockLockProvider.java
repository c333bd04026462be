package io.github.caddylock.shedlock;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockException;
import io.github.caddylock.LockOptions;
import java.util.Objects;
import java.util.Optional;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;

/**
 * A thread-safe ShedLock provider that keeps its locks on a caddylock server.
 *
 * <p>The lease of a lock is its {@code lockAtMostFor}, which must not exceed the server's {@code
 * max_lease}. Only an unlock frees the key earlier. Closing the client waits for that unlock, but
 * never frees the key itself, because the task may still be running.
 *
 * <p>The provider does not shorten a time above that limit, because the task could then run twice.
 * Under access rules, the client needs only {@code allow acquire} for its prefix.
 *
 * <p>During an outage, an extension is retried until the lease ends or about a minute has passed,
 * because {@code KeepAliveLockProvider} gives up after one exception. An unlock returns after 5
 * seconds, and the client goes on trying until the lease ends. Warnings go to the {@code
 * System.Logger} of this class.
 *
 * <p>A failed unlock is logged and not thrown, so that it cannot hide the outcome of the task.
 */
public final class CaddylockLockProvider implements ExtensibleLockProvider {
  /** The text that precedes a lock's name in its key, unless the constructor gets another. */
  public static final String DEFAULT_KEY_PREFIX = "shedlock/";

  private static final LockOptions FOR_TASK =
      LockOptions.defaults().withoutRenewal().withoutReleaseOnClose();

  private final LockClient client;
  private final String keyPrefix;

  /** Creates a provider with the {@link #DEFAULT_KEY_PREFIX}. The caller closes the client. */
  public CaddylockLockProvider(LockClient client) {
    this(client, DEFAULT_KEY_PREFIX);
  }

  /**
   * Creates a provider whose keys are the prefix, which may be empty, followed by the lock's name.
   * The caller closes the client.
   */
  public CaddylockLockProvider(LockClient client, String keyPrefix) {
    this.client = Objects.requireNonNull(client, "client");
    this.keyPrefix = Objects.requireNonNull(keyPrefix, "keyPrefix");
  }

  /**
   * Returns the fencing token of the named lock that this thread acquired and has not unlocked. The
   * token stays the same if the lock is extended or lost, so a resource can reject a late task.
   *
   * @throws IllegalStateException if this thread has no such lock
   */
  public static long token(String name) {
    return ThreadTokens.current().find(name);
  }

  /**
   * Returns the lock, or nothing if its key is held.
   *
   * @throws net.javacrumbs.shedlock.support.LockException if no server is available, the server
   *     refuses the lock, the client is closed or the thread is interrupted
   * @throws IllegalArgumentException if {@code lockAtMostFor} is zero or the key is invalid
   */
  @Override
  public Optional<SimpleLock> lock(LockConfiguration config) {
    LockOptions options = FOR_TASK.withLease(TaskLock.lease(config));
    try {
      return client
          .tryAcquire(keyPrefix + config.getName(), options)
          .map(lock -> forTask(lock, config));
    } catch (LockException | InterruptedException e) {
      throw Failures.translate("acquire", config, e);
    }
  }

  private SimpleLock forTask(Lock lock, LockConfiguration config) {
    return new TaskLock(
        client, lock, config, ThreadTokens.current().add(config.getName(), lock.token()));
  }
}
