package io.github.caddylock.internal.net;

import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;

/** The daemon threads of one client. All but the spare start on demand and end when idle. */
final class Threads {
  private static final long IDLE_SECONDS = 10;
  private static final int MAX_QUEUED_LOGS = 1024;

  /** A callback or a name lookup can block for any time, and closing must not. */
  private static final long JOIN_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** It is weak, so that it forgets the threads that have ended or could not start. */
  private final Set<Thread> created =
      Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));

  private final Queue<Runnable> callbacks = new ConcurrentLinkedQueue<>();
  private final AtomicBoolean drainerStarting = new AtomicBoolean();
  private final Runnable drainer = this::drain;
  private final Logger logger;
  private final ExecutorService workers =
      new ThreadPoolExecutor(
          0,
          Integer.MAX_VALUE,
          IDLE_SECONDS,
          TimeUnit.SECONDS,
          new SynchronousQueue<>(),
          task -> create("worker", () -> work(task)));
  private final ExecutorService logs =
      new ThreadPoolExecutor(
          0,
          1,
          IDLE_SECONDS,
          TimeUnit.SECONDS,
          new LinkedBlockingQueue<>(MAX_QUEUED_LOGS),
          task -> create("log", task),
          new ThreadPoolExecutor.DiscardPolicy());

  /**
   * Runs callbacks only while no worker can start. It lives as long as the client, and so would
   * whatever a callback leaves in its thread locals.
   */
  private final Thread spare = create("spare", this::standBy);

  private final Runnable onStarved;

  /** Whether callbacks may be waiting, because a worker could not start or has died. */
  private volatile boolean starved;

  private volatile boolean stopped;

  /** {@code onStarved} must arrange a call of {@link #retryCallbacks}. */
  Threads(Logger logger, Runnable onStarved) {
    this.logger = logger;
    this.onStarved = onStarved;
  }

  void start() {
    spare.start();
  }

  Thread create(String role, Runnable task) {
    Thread thread = new Thread(null, task, "caddylock-" + role, 0, false);
    thread.setDaemon(true);
    created.add(thread);
    return thread;
  }

  /** Queues the user's code for {@link #runCallbacks}. */
  void add(Runnable callback) {
    callbacks.add(callback);
  }

  /**
   * Runs the queued callbacks. While threads can start, a blocked callback delays no other, yet a
   * burst does not need a thread for each.
   */
  void runCallbacks() {
    if (callbacks.isEmpty()) {
      return;
    }
    if (!startDrainer()) {
      drain(); // The client is closed, so this is not its I/O thread.
    }
  }

  /** Looks again for a worker, because a callback may block the spare. */
  void retryCallbacks() {
    if (starved) {
      starved = false;
      runCallbacks();
    }
  }

  boolean isStarved() {
    return starved;
  }

  /** Logs on another thread, because a handler may block or use the client. */
  void log(Level level, String message, Throwable cause) {
    try {
      logs.execute(() -> logger.log(level, message, cause));
    } catch (OutOfMemoryError unreported) {
      // The caller's step matters more than its message.
    }
  }

  void stop() {
    workers.shutdown();
    logs.shutdown();
    stopped = true;
    LockSupport.unpark(spare);
    join(List.copyOf(created), JOIN_NANOS);
  }

  /** Waits for other threads, and keeps the interrupt status. */
  static void join(Collection<Thread> threads, long nanos) {
    long start = System.nanoTime();
    boolean interrupted = false;
    for (Thread thread : threads) {
      while (thread != Thread.currentThread()
          && thread.isAlive()
          && System.nanoTime() - start < nanos) {
        try {
          TimeUnit.NANOSECONDS.timedJoin(thread, nanos - (System.nanoTime() - start));
        } catch (InterruptedException e) {
          interrupted = true;
        }
      }
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }

  private boolean startDrainer() {
    try {
      if (!drainerStarting.getAndSet(true)) {
        workers.execute(drainer);
      }
      return true;
    } catch (RejectedExecutionException closed) {
      drainerStarting.set(false);
      return false;
    } catch (OutOfMemoryError noThread) {
      LockSupport.unpark(spare);
      retryLater();
      return true;
    }
  }

  /** In a full heap, a worker can die before it has taken the callbacks that it was meant for. */
  private void work(Runnable loop) {
    try {
      loop.run();
    } catch (Error failure) {
      retryLater();
      throw failure;
    }
  }

  private void retryLater() {
    drainerStarting.set(false);
    starved = true;
    onStarved.run();
  }

  private void standBy() {
    while (!stopped) {
      Thread.interrupted(); // A stray interrupt would end every park at once.
      LockSupport.park(this);
      while (!callbacks.isEmpty()) {
        drainAndSurvive();
      }
    }
  }

  /** An error of a callback would end a worker, but nothing could replace the spare. */
  private void drainAndSurvive() {
    try {
      drain();
    } catch (Error failure) {
      try {
        spare.getUncaughtExceptionHandler().uncaughtException(spare, failure);
      } catch (RuntimeException | Error ignored) {
        // The JVM ignores a failure of the handler too.
      }
    }
  }

  private void drain() {
    drainerStarting.set(false);
    for (Runnable callback = callbacks.poll(); callback != null; callback = callbacks.poll()) {
      if (!callbacks.isEmpty()) {
        startDrainer();
      }
      try {
        callback.run();
      } catch (RuntimeException failure) {
        log(Level.ERROR, "a listener of a lock threw an exception", failure);
      }
      if (created.contains(Thread.currentThread())) {
        Thread.interrupted(); // One callback's interrupt must not reach the next.
      }
    }
  }
}
