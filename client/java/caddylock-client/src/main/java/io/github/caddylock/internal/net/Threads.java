package io.github.caddylock.internal.net;

import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.Collection;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/** The daemon threads of one client. They start on demand and end when idle. */
final class Threads {
  private static final long IDLE_SECONDS = 10;
  private static final int MAX_QUEUED_LOGS = 1024;

  /** A callback or a name lookup can block for any time, and closing must not. */
  private static final long JOIN_NANOS = TimeUnit.SECONDS.toNanos(1);

  private final Set<Thread> created = ConcurrentHashMap.newKeySet();
  private final Queue<Runnable> callbacks = new ConcurrentLinkedQueue<>();
  private final AtomicBoolean drainerStarting = new AtomicBoolean();
  private final Logger logger;
  private final ExecutorService workers =
      new ThreadPoolExecutor(
          0,
          Integer.MAX_VALUE,
          IDLE_SECONDS,
          TimeUnit.SECONDS,
          new SynchronousQueue<>(),
          task -> create("worker", task));
  private final ExecutorService logs =
      new ThreadPoolExecutor(
          0,
          1,
          IDLE_SECONDS,
          TimeUnit.SECONDS,
          new LinkedBlockingQueue<>(MAX_QUEUED_LOGS),
          task -> create("log", task),
          new ThreadPoolExecutor.DiscardPolicy());

  Threads(Logger logger) {
    this.logger = logger;
  }

  Thread create(String role, Runnable task) {
    created.removeIf(thread -> thread.getState() == Thread.State.TERMINATED);
    Thread thread = new Thread(null, task, "caddylock-" + role, 0, false);
    thread.setDaemon(true);
    created.add(thread);
    return thread;
  }

  /**
   * Runs the user's code. A blocked callback delays no other, yet a burst does not need a thread
   * for each.
   */
  void callBack(Runnable callback) {
    callbacks.add(callback);
    if (!startDrainer()) {
      drain(); // The client is closed, so this is not its I/O thread.
    }
  }

  /** Logs on another thread, because a handler may block or use the client. */
  void log(Level level, String message, Throwable cause) {
    logs.execute(() -> logger.log(level, message, cause));
  }

  void stop() {
    workers.shutdown();
    logs.shutdown();
    join(created, JOIN_NANOS);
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
        workers.execute(this::drain);
      }
      return true;
    } catch (RejectedExecutionException stopped) {
      drainerStarting.set(false);
      return false;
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
