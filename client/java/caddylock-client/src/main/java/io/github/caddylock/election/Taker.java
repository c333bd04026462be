package io.github.caddylock.election;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockLostException;
import io.github.caddylock.internal.core.Reactor;
import java.io.InterruptedIOException;
import java.net.SocketTimeoutException;
import java.nio.channels.ClosedByInterruptException;
import java.nio.channels.FileLockInterruptionException;
import java.util.Objects;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.stream.Stream;

/** One attempt of a replica: its thread waits for any key, runs the task, releases, and ends. */
final class Taker {
  /** A chain of causes can be a circle. */
  private static final int MAX_CAUSES = 32;

  private final Replica replica;
  private final Thread thread = new Thread(this::run, "caddylock-shard");
  private final CompletableFuture<Void> ended = new CompletableFuture<>();
  private volatile Lock lock;

  /**
   * Whether the taker was told to stop or has made its attempt. It gets no interrupt after that.
   */
  private volatile boolean stopped;

  /** Whether a later taker has had to give the key back, because this one's task still runs. */
  volatile boolean stuck;

  /** Only the replica's thread uses it. */
  boolean reportedStuck;

  private ExecutionException taskFailure;

  Taker(Replica replica) {
    this.replica = replica;
    thread.setDaemon(true);
  }

  void start() {
    try {
      thread.start();
    } catch (OutOfMemoryError noThread) {
      ended.complete(null);
      throw noThread;
    }
  }

  /**
   * Interrupts the thread at most once. The client interrupts the task of a lost lock itself, and a
   * second interrupt would cut its cleanup short.
   */
  synchronized void stop() {
    boolean interrupts = isActive();
    stopped = true;
    if (interrupts) {
      thread.interrupt();
    }
  }

  /** Reports whether the taker counts towards the share. One that only cleans up does not. */
  boolean isActive() {
    return !stopped && (lock == null || lock.isHeld());
  }

  /** Returns the token, or the greatest number while the taker waits for a key. */
  long tokenOrMax() {
    return lock == null ? Long.MAX_VALUE : lock.token();
  }

  boolean ownsCurrentThread() {
    return thread == Thread.currentThread();
  }

  boolean hasEnded() {
    return ended.isDone();
  }

  void awaitEnd() {
    ended.join();
  }

  private void run() {
    try {
      attempt();
    } catch (Exception | Error e) {
      failed(e);
    } finally {
      ended.complete(null);
    }
  }

  private void attempt() throws Exception {
    try {
      if (!isStopped()) {
        replica.settings.locks().withAny(replica.keys, replica.settings.options(), this::serve);
      }
    } finally {
      refuseInterrupts();
    }
  }

  /** Keeps interrupts away from the error handler. */
  private synchronized void refuseInterrupts() {
    stopped = true;
    Thread.interrupted();
  }

  private Void serve(Lock granted) throws Exception {
    lock = granted;
    if (isStopped()) {
      return null;
    }
    // A task that has lost this key may still run. The server then sees the key as free.
    Taker earlier = replica.busy.putIfAbsent(granted.key(), this);
    if (earlier != null) {
      earlier.stuck = true;
      return null;
    }

    Term term = new Term(granted, this::isStopped);
    try {
      replica.task.lead(term);
    } catch (Exception | Error e) {
      boolean obeys = !term.isHeld() && isInterruption(e, term);
      if (!obeys) {
        taskFailure = new ExecutionException("the work on \"" + term.key() + "\" failed: " + e, e);
        throw taskFailure; // The release then reports a failed job.
      }
    } finally {
      replica.busy.remove(granted.key());
    }
    return null;
  }

  private void failed(Throwable e) {
    if (taskFailure != null) {
      replica.report(taskFailure);
    }
    if (e == taskFailure || e instanceof InterruptedException) {
      return;
    }

    if (Candidate.isLasting(e) && !Reactor.isOutOfMemory(e)) {
      replica.fail(e);
    } else {
      replica.report(e);
    }
  }

  private boolean isStopped() {
    return stopped || replica.isStopped();
  }

  /**
   * Reports whether an exception only says that the task was told to stop. That includes the loss
   * of its own lock, which the release reports.
   */
  private static boolean isInterruption(Throwable e, Term term) {
    return Stream.iterate(e, Objects::nonNull, Throwable::getCause)
        .limit(MAX_CAUSES)
        .anyMatch(
            cause ->
                cause instanceof InterruptedException
                    || cause instanceof ClosedByInterruptException
                    || cause instanceof FileLockInterruptionException
                    || cause instanceof CancellationException
                    || cause instanceof LockClientClosedException
                    || (cause instanceof LockLostException lost && lost.token() == term.token())
                    || (cause instanceof InterruptedIOException
                        && !(cause instanceof SocketTimeoutException)));
  }
}
