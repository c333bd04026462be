package io.github.caddylock.internal;

import io.github.caddylock.internal.core.Reactor;
import io.github.caddylock.internal.core.Timer;
import java.lang.System.Logger.Level;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/** Releases the lock of a task: at once, or when the future that it returned has completed. */
final class Ending implements AutoCloseable {
  private static final long POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  private final Handle handle;
  private CompletableFuture<?> rest;

  /** Reports, once the work has ended, whether it did so without an exception. */
  private BooleanSupplier endedNormally = () -> false;

  Ending(Handle handle) {
    this.handle = handle;
  }

  /** Notes the work that the task's result stands for, and returns the result. */
  <T> T after(T result) {
    if (result instanceof CompletionStage<?> stage) {
      CompletableFuture<Boolean> ended = new CompletableFuture<>();
      stage.whenComplete((value, failure) -> ended.complete(failure == null));
      rest = ended;
      endedNormally = ended::join;
    } else if (result instanceof Future<?> future) {
      endedNormally = () -> hasValue(future);
      if (!future.isDone()) {
        watch(future);
      }
    } else {
      endedNormally = () -> true;
    }
    return result;
  }

  @Override
  public void close() {
    if (rest == null || rest.isDone()) {
      endRun();
      handle.close();
      return;
    }
    try {
      handle.check();
    } catch (IllegalStateException released) {
      // The task has given up the lock itself.
    } finally {
      handle.work.handOver();
      rest.whenComplete((none, failure) -> releaseAfterFuture());
    }
  }

  private void watch(Future<?> future) {
    try {
      rest = CompletableFuture.runAsync(() -> await(future), Ending::startDaemon);
    } catch (OutOfMemoryError noThread) {
      rest = new CompletableFuture<>();
      poll(future);
    }
  }

  private void poll(Future<?> future) {
    if (future.isDone()) {
      rest.complete(null);
      return;
    }
    Reactor reactor = handle.reactor;
    Timer timer = new Timer(reactor, () -> reactor.callBack(() -> poll(future)));
    reactor.run(() -> timer.after(POLL_NANOS));
  }

  private void endRun() {
    try {
      handle.endRun(endedNormally);
    } catch (Error failure) {
      handle.abandon();
      throw failure;
    }
  }

  private void releaseAfterFuture() {
    endRun();
    handle.releaseAsync().exceptionally(this::warn);
  }

  private Void warn(Throwable failure) {
    handle.reactor.log(
        Level.WARNING, "at the end of the future under " + handle + ": " + failure.getMessage());
    return null;
  }

  private static boolean hasValue(Future<?> done) {
    try {
      done.get();
      return true;
    } catch (ExecutionException | RuntimeException failed) {
      return false;
    } catch (InterruptedException interrupted) {
      Thread.currentThread().interrupt();
      return false;
    }
  }

  private static void await(Future<?> future) {
    while (!future.isDone()) {
      try {
        future.get();
      } catch (ExecutionException | CancellationException ended) {
        return;
      } catch (InterruptedException ignored) {
        // The work goes on, so its key must stay held.
      }
    }
  }

  private static void startDaemon(Runnable action) {
    Thread thread = new Thread(action, "caddylock-future");
    thread.setDaemon(true);
    thread.start();
  }
}
