package io.github.caddylock.internal;

import io.github.caddylock.Held;
import io.github.caddylock.LockException;
import io.github.caddylock.LockTask;
import java.util.concurrent.locks.ReentrantLock;

/** Runs a task under a lock, and interrupts it if the lock ends first. */
final class Scope {
  private final Thread thread = Thread.currentThread();
  private final ReentrantLock mutex = new ReentrantLock();
  private boolean left;
  private boolean interrupted;

  private Scope() {}

  static <L extends Held, T, E extends Exception> T run(
      Handle handle, L lock, LockTask<L, T, E> task) throws E, InterruptedException {
    Scope scope = new Scope();
    // An interrupt closes the channel on which the task blocks, so it counts as the user's code.
    handle.onEnd(grant -> handle.reactor.callBack(scope::interrupt));
    try (Ending ending = new Ending(handle)) {
      try {
        handle.check();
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
    try {
      handle.close();
    } catch (LockException ended) {
      ended.addSuppressed(failure);
      throw ended;
    }
  }

  private void interrupt() {
    mutex.lock();
    try {
      // An interrupt from elsewhere must outlast the scope.
      if (!left && !thread.isInterrupted()) {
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
      return interrupted;
    } finally {
      mutex.unlock();
    }
  }
}
