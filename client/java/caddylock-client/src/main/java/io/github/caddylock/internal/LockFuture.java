package io.github.caddylock.internal;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.internal.core.Work;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * The future of an acquire. It records the threads that fetch its lock, and whether anyone but the
 * requesting thread can know of the grant. Until then, that thread's close may take the lock back.
 *
 * <p>The static {@code allOf} and {@code anyOf} call no method of a future. This class sees them
 * only if they precede the grant.
 */
final class LockFuture extends CompletableFuture<Lock> implements Work.Offer {
  private final Work work;
  private final Thread requester = Thread.currentThread();

  /** Guards {@link #exposed}. Callers may synchronize on the future itself. */
  private final Object guard = new Object();

  /** Whether the lock was fetched, or a stage or another thread may learn of the grant. */
  private boolean exposed;

  LockFuture(Work work) {
    this.work = work;
  }

  /** Adds the client's own stage. Call it once, before the caller gets the future. */
  void whenEndedWithoutLock(Runnable action) {
    whenComplete(
        (lock, failure) -> {
          if (lock == null) {
            action.run();
          }
        });
    synchronized (guard) {
      exposed = false;
    }
  }

  /** Completes the future, and returns false if it had ended already. */
  boolean deliver(Lock lock) {
    if (getNumberOfDependents() > 1) { // One is the client's own stage.
      expose();
    }
    return complete(lock);
  }

  @Override
  public boolean takeBack(Set<Thread> closers) {
    synchronized (guard) {
      if (exposed || !closers.contains(requester)) {
        return false;
      }
      obtrudeException(new LockClientClosedException());
      return true;
    }
  }

  @Override
  public Lock get() throws InterruptedException, ExecutionException {
    super.get();
    fetch();
    return super.get();
  }

  @Override
  public Lock get(long timeout, TimeUnit unit)
      throws InterruptedException, ExecutionException, TimeoutException {
    super.get(timeout, unit);
    return get();
  }

  @Override
  public Lock join() {
    super.join();
    fetch();
    return super.join();
  }

  @Override
  public Lock getNow(Lock ifAbsent) {
    return isDone() ? join() : ifAbsent;
  }

  /** Overrides the method that Java 19 has added. */
  public Lock resultNow() {
    expose();
    if (!isDone() || isCompletedExceptionally()) {
      throw new IllegalStateException("the acquire has not completed with a lock");
    }
    return super.join();
  }

  @Override
  public boolean isDone() {
    if (Thread.currentThread() != requester) {
      expose();
    }
    return super.isDone();
  }

  /** Every method that adds a stage to this future calls this one. */
  @Override
  public <U> CompletableFuture<U> newIncompleteFuture() {
    expose();
    return super.newIncompleteFuture();
  }

  /** Another future calls this to combine or compose itself with this one. */
  @Override
  public CompletableFuture<Lock> toCompletableFuture() {
    expose();
    return this;
  }

  @Override
  public CompletionStage<Lock> minimalCompletionStage() {
    expose();
    return super.minimalCompletionStage();
  }

  /** The caller reads the result again afterwards, because close may just have taken it back. */
  private void fetch() {
    expose();
    work.fetch();
  }

  private void expose() {
    synchronized (guard) {
      exposed = true;
    }
  }
}
