package io.github.caddylock.internal.core;

import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;

/**
 * The mutex, timers and outside world of the core. One subclass uses the network, another is the
 * fake.
 */
public abstract class Reactor {
  /** The running tasks. They need no mutex. */
  public final Tasks tasks = new Tasks();

  // A monitor would pin virtual threads before Java 24.
  private final ReentrantLock mutex = new ReentrantLock();
  private final Set<Outcome<?>> callers = new HashSet<>();
  private List<Runnable> deferred;

  final TreeSet<Timer> timers = new TreeSet<>();
  long timersSet;
  boolean leasesRun;

  /** Returns the time, which starts at 0 and never goes back. The caller holds the mutex. */
  public abstract long now();

  /** Starts to connect, and reports the result later. */
  protected abstract Transport dial(String address, Transport.Listener listener);

  /** Acts on new lines and timers, just before the mutex is released. */
  protected abstract void settle();

  /** Runs the user's code later, without the mutex. The caller holds the mutex. */
  public abstract void callBack(Runnable callback);

  /** Logs a message without blocking. */
  public abstract void log(Level level, String message);

  /** Learns that a lack of memory has cut a step short. It must not allocate. */
  protected void stepFailed() {}

  /** Reports whether a lack of memory or threads caused a failure. The JDK wraps some of them. */
  public static boolean isOutOfMemory(Throwable failure) {
    return failure instanceof OutOfMemoryError || failure.getCause() instanceof OutOfMemoryError;
  }

  /** Reports whether a lock is held, whose holder must learn of a sleep of the machine. */
  protected final boolean leasesRun() {
    return leasesRun;
  }

  /** Returns a duration within 20% of the given one, so that clients do not act in step. */
  protected long jitter(long duration) {
    return duration * 4 / 5 + ThreadLocalRandom.current().nextLong(duration * 2 / 5 + 1);
  }

  /** Runs an action under the mutex. Calls must not nest. */
  public final void run(Runnable action) {
    mutex.lock();
    try {
      action.run();
    } catch (Error failure) {
      throw noted(failure);
    } finally {
      unlock();
    }
  }

  /** Like {@link #run}, with a result. */
  public final <T> T get(Supplier<T> action) {
    mutex.lock();
    try {
      return action.get();
    } catch (Error failure) {
      throw noted(failure);
    } finally {
      unlock();
    }
  }

  /** Runs an action on this thread once it has released the mutex. */
  public final void afterUnlock(Runnable action) {
    if (deferred == null) {
      deferred = new ArrayList<>();
    }
    deferred.add(action);
  }

  /**
   * Wraps the outcome of a call, so that {@link Core#recover} can end the call even if a failed
   * step has dropped its operation. The caller holds the mutex.
   */
  public final <T> Outcome<T> track(Outcome<T> outcome) {
    Outcome<T> tracked =
        new Outcome<>() {
          @Override
          public void accept(T value, RuntimeException failure) {
            if (callers.contains(this)) {
              outcome.accept(value, failure);
              callers.remove(this);
            }
          }
        };
    callers.add(tracked);
    return tracked;
  }

  final void failCallers(Supplier<RuntimeException> cause) {
    List.copyOf(callers).forEach(caller -> caller.accept(null, cause.get()));
  }

  /** Returns when the next timer is due, or {@link Timer#NEVER}. */
  protected final long nextTimer() {
    return timers.isEmpty() ? Timer.NEVER : timers.first().due();
  }

  /** Fires the timers that are due. */
  protected final void fireTimers() {
    while (nextTimer() <= now()) {
      timers.first().fire();
    }
  }

  /** Another error, such as one caller's full stack, must not fail the calls of all others. */
  private Error noted(Error failure) {
    if (isOutOfMemory(failure)) {
      stepFailed();
    }
    return failure;
  }

  private void unlock() {
    try {
      settle();
    } catch (Error failure) {
      throw noted(failure);
    } finally {
      List<Runnable> actions = deferred;
      deferred = null;
      mutex.unlock();
      if (actions != null) {
        runAll(actions, 0);
      }
    }
  }

  /** Continues after an exception, because the other actions may wake callers. */
  private static void runAll(List<Runnable> actions, int next) {
    try {
      while (next < actions.size()) {
        actions.get(next++).run();
      }
    } finally {
      if (next < actions.size()) {
        runAll(actions, next);
      }
    }
  }
}
