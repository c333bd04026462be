package io.github.caddylock.internal;

import io.github.caddylock.Lock;
import io.github.caddylock.internal.core.Work;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** The future of an acquire. It records the threads that fetch its lock. */
final class LockFuture extends CompletableFuture<Lock> {
  private final Work work;

  LockFuture(Work work) {
    this.work = work;
  }

  @Override
  public Lock get() throws InterruptedException, ExecutionException {
    return fetched(super.get());
  }

  @Override
  public Lock get(long timeout, TimeUnit unit)
      throws InterruptedException, ExecutionException, TimeoutException {
    return fetched(super.get(timeout, unit));
  }

  @Override
  public Lock join() {
    return fetched(super.join());
  }

  @Override
  public Lock getNow(Lock ifAbsent) {
    return isDone() ? join() : ifAbsent;
  }

  private Lock fetched(Lock lock) {
    work.fetch();
    return lock;
  }
}
