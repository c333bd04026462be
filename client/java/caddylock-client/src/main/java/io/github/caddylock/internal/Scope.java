package io.github.caddylock.internal;

import io.github.caddylock.Held;
import io.github.caddylock.LockException;
import io.github.caddylock.LockTask;
import io.github.caddylock.internal.core.Timer;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.locks.ReentrantLock;

/**
 * Runs a task under a lock, and interrupts it if the lock ends first. The interrupt may end only
 * the task's wait for work elsewhere, so the release learns of it and keeps the key a while.
 */
final class Scope {
  /** The running scopes of each thread. An interrupt cuts all of them short. */
  private static final ThreadLocal<List<Scope>> OPEN =
      ThreadLocal.withInitial(CopyOnWriteArrayList::new);

  private final Thread thread = Thread.currentThread();
  private final List<Scope> nested = OPEN.get();
  private final ReentrantLock mutex = new ReentrantLock();
  private final Handle handle;
  private volatile long cutShortAt = Timer.NEVER;
  private boolean left;
  private boolean interrupted;

  private Scope(Handle handle) {
    this.handle = handle;
  }

  static <L extends Held, T, E extends Exception> T run(
      Handle handle, L lock, LockTask<L, T, E> task) throws E, InterruptedException {
    Scope scope = new Scope(handle);
    try (Ending ending = new Ending(handle)) {
      try {
        handle.beginRun();
        handle.check();
        scope.enter();
        return ending.after(task.run(lock));
      } catch (Exception failure) {
        if (scope.leave() && !(failure instanceof LockException)) {
          throwEnd(handle, failure);
        }
        throw failure;
      } finally {
        scope.leave();
      }
    }
  }

  /** Reports the end of the lock in place of the exception that the interrupt probably caused. */
  private static void throwEnd(Handle handle, Exception failure) {
    handle.endRun(() -> false);
    try {
      handle.close();
    } catch (LockException ended) {
      ended.addSuppressed(failure);
      throw ended;
    }
  }

  private void enter() {
    nested.add(this);
    // An interrupt closes the channel on which the task blocks, so it counts as the user's code.
    handle.onEnd(grant -> handle.reactor.callBack(this::interrupt));
  }

  private void interrupt() {
    mutex.lock();
    try {
      if (left) {
        return;
      }
      for (Scope scope : nested) {
        scope.cutShortAt = scope.handle.reactor.get(scope.handle.reactor::now);
      }

      // An interrupt from elsewhere must outlast the scope.
      if (!thread.isInterrupted()) {
        interrupted = true;
        thread.interrupt();
      }
    } finally {
      mutex.unlock();
    }
  }

  /** Prevents further interrupts, clears this scope's own, and reports whether there was one. */
  private boolean leave() {
    mutex.lock();
    try {
      if (interrupted && !left) {
        Thread.interrupted();
      }
      left = true;

      nested.remove(this);
      handle.work.setInterruptedAt(cutShortAt);
      return interrupted;
    } finally {
      mutex.unlock();
    }
  }
}
