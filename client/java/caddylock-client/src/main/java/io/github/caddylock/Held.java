package io.github.caddylock;

import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/**
 * The life cycle of a {@link Lock} or {@link MultiLock}. It ends once, by being released, detached
 * or lost. It belongs to no thread, and all methods are thread-safe.
 */
public interface Held extends AutoCloseable {
  /** Reports whether the lock is still held. It reads the clock and sends nothing. */
  boolean isHeld();

  /**
   * Throws unless the lock {@linkplain #isHeld is held}.
   *
   * @throws LockLostException if it was lost
   * @throws LockClientClosedException if the client was closed
   * @throws IllegalStateException if it was released or detached
   */
  void check();

  /**
   * Calls the listener once if the lock is lost before its release, or is already lost. Closing the
   * client counts as a loss, with {@link LockLostException.Reason#CLIENT_CLOSED}. The listener may
   * block and use the client.
   */
  void onLost(Consumer<? super LockLostException> listener);

  /**
   * Ends the lock and releases it at the server. The lock has ended even if this throws. After an
   * earlier release or detach it does nothing.
   *
   * <p>An interrupted thread waits for at most a second and keeps its interrupt status. The release
   * continues in the background, and a loss that the client already knows is still thrown.
   *
   * @throws LockLostException if the lock was lost, even if only this request reveals that
   * @throws LockClientClosedException if the client was closed while the lock was held
   * @throws LockUnavailableException if no server replied within about 5 seconds; the client keeps
   *     trying until the lease expires
   */
  void release();

  /** Like {@link #release}, without blocking. Cancelling the future does not stop the release. */
  CompletableFuture<Void> releaseAsync();

  /**
   * Stops renewing without releasing. The server keeps the lock until its lease expires, so another
   * process can take it over with {@link LockClient#renew}. While the JVM exits, it first restores
   * a {@linkplain LockClientBuilder#shortenLeasesAtExit shortened lease}, and can fail like {@link
   * Lock#renew}.
   */
  void detach();

  /**
   * Like {@link #release}, but only logs an unanswered or refused release, because the work was
   * protected to its end.
   *
   * @throws LockLostException if the lock was lost
   * @throws LockClientClosedException if the client was closed while the lock was held
   */
  @Override
  void close();
}
