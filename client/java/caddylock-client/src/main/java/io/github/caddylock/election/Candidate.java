package io.github.caddylock.election;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockException;
import io.github.caddylock.LockRefusedException;
import io.github.caddylock.internal.core.Reactor;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * One call of {@link Election#run} or {@link Election#start}, or the membership of a {@link
 * Replica}. It runs on the thread that creates it.
 */
final class Candidate {
  private enum TaskFailure {
    NONE,
    WHILE_HELD,
    AFTER_THE_LOCK
  }

  /** What a candidate does after its task has returned and it has resigned. */
  interface Interlude {
    /** Returns true for another campaign, and false to end the candidate. */
    boolean run() throws InterruptedException;
  }

  private final Thread thread = Thread.currentThread();
  private final CompletableFuture<Void> ended = new CompletableFuture<>();
  private final Election.Settings settings;
  private final BooleanSupplier stopped;
  private final boolean background;
  private TaskFailure taskFailure;
  private boolean interrupted;

  Candidate(Election.Settings settings, BooleanSupplier stopped, boolean background) {
    this.background = background;
    this.settings = settings;
    this.stopped = stopped;
  }

  <E extends Exception> void campaign(LeaderTask<E> task) throws E, InterruptedException {
    campaign(task, () -> false);
  }

  <E extends Exception> void campaign(LeaderTask<E> task, Interlude interlude)
      throws E, InterruptedException {
    try {
      while (!stopped.getAsBoolean() && failed(task, interlude) && !stopped.getAsBoolean()) {
        TimeUnit.NANOSECONDS.sleep(settings.interval().toNanos());
      }
    } catch (InterruptedException e) {
      if (!stopped.getAsBoolean()) {
        throw e;
      }
    } finally {
      end();
    }
  }

  /** Interrupts the thread at most once, so that a second stop does not disturb the cleanup. */
  synchronized void interrupt() {
    if (!interrupted && !ended.isDone()) {
      interrupted = true;
      thread.interrupt();
    }
  }

  void awaitEnd() {
    if (thread != Thread.currentThread()) {
      ended.join();
    }
  }

  private synchronized void end() {
    if (interrupted) {
      Thread.interrupted();
    }
    ended.complete(null);
  }

  /**
   * Campaigns until the interlude or an error ends that, and reports whether the error can pass.
   */
  private <E extends Exception> boolean failed(LeaderTask<E> task, Interlude interlude)
      throws E, InterruptedException {
    taskFailure = TaskFailure.NONE;
    try {
      do {
        settings.locks().<Void, E>withLock(settings.key(), settings.options(), l -> serve(l, task));
      } while (!stopped.getAsBoolean() && interlude.run());
      return false;
    } catch (Exception | Error e) {
      if (outlasts(e)) {
        Thread.interrupted(); // An interrupt that the task has left behind would end the pause.
      } else if (e instanceof Error || !canPass(e)) {
        if (background && e instanceof LockRefusedException refused) {
          settings.onError().accept(refused);
        }
        throw e;
      }

      report(e);
      return true;
    }
  }

  /** Passes an error to the handler. Any thread may call it. */
  void report(Throwable e) {
    try {
      settings.onError().accept(e instanceof Exception plain ? plain : new ExecutionException(e));
    } catch (RuntimeException | Error failure) {
      if (!background || !Reactor.isOutOfMemory(failure)) {
        throw failure;
      }
    }
  }

  private <E extends Exception> Void serve(Lock lock, LeaderTask<E> task)
      throws E, InterruptedException {
    try {
      if (!stopped.getAsBoolean()) {
        task.lead(new Term(lock, stopped));
      }
      return null;
    } catch (Exception | Error e) {
      taskFailure = lock.isHeld() ? TaskFailure.WHILE_HELD : TaskFailure.AFTER_THE_LOCK;
      throw e;
    }
  }

  /**
   * Reports whether the task or the heap has failed with no caller to react, so the candidate must
   * go on.
   */
  private boolean outlasts(Throwable e) {
    boolean mayPass = taskFailure == TaskFailure.WHILE_HELD || Reactor.isOutOfMemory(e);
    return background && mayPass && !stopped.getAsBoolean();
  }

  /** Reports whether another attempt may do better. That includes unknown codes. */
  private boolean canPass(Throwable e) {
    // withLock reports its own interrupt as a LockException, so this one came from elsewhere.
    if (e instanceof LockClientClosedException || e instanceof InterruptedException) {
      return false;
    }
    if (taskFailure != TaskFailure.NONE) {
      return taskFailure == TaskFailure.AFTER_THE_LOCK;
    }
    return !isLasting(e);
  }

  /** Reports whether another acquire would fail in the same way. */
  static boolean isLasting(Throwable e) {
    if (e instanceof LockRefusedException refused) {
      return refused.code().matches("bad-.*|denied|cert-revoked");
    }
    return e instanceof LockClientClosedException || !(e instanceof LockException);
  }
}
