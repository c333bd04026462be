package io.github.caddylock.internal.core;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The threads that may work under the locks of one acquire. Java cannot see a try block, so a
 * closing client judges by them whether the work has ended. This class needs no mutex.
 */
public final class Work {
  /** A future that has a lock ready for its caller. */
  public interface Offer {
    /** Fails the future unless a stage, or a thread outside close, may rely on its lock. */
    boolean takeBack(Set<Thread> closers);
  }

  private static final int MIN_SWEEP = 16;

  /** The events of these locks for the hook. */
  public final Trace trace;

  /** The thread of a blocking acquire, or null for a future. */
  private volatile Thread owner;

  private final Set<Thread> threads = ConcurrentHashMap.newKeySet();
  private final Set<Callback> callbacks = ConcurrentHashMap.newKeySet();
  private volatile int sweepAt = MIN_SWEEP;
  private volatile boolean fetched;
  private volatile boolean abandoned;
  private volatile long interruptedAt = Timer.NEVER;
  private volatile Offer offer = closers -> false;

  /** Creates the work of the thread that acquires, which is null for a future. */
  public Work(Core core, Thread owner) {
    trace = Trace.of(core);
    this.owner = owner;
  }

  /** Names the future through which the caller gets the lock. */
  public void offerThrough(Offer future) {
    offer = future;
  }

  /** Records that the current thread has the lock. A callback counts only while it runs. */
  public void join() {
    Thread current = Thread.currentThread();
    if (!includes(current) && threads.add(current) && threads.size() >= sweepAt) {
      threads.removeIf(thread -> !thread.isAlive());
      sweepAt = MIN_SWEEP + 2 * threads.size();
    }
  }

  /** Records that the current thread has taken the lock from its future. */
  public void fetch() {
    join();
    if (threads.contains(Thread.currentThread())) { // A callback's thread never joins.
      fetched = true;
    }
  }

  /** Records that the work goes on in unknown threads, and no longer in the acquiring one. */
  public void handOver() {
    owner = null;
  }

  /** Records that the acquire has failed, so that a lock that it leaves behind is released. */
  public void abandon() {
    abandoned = true;
  }

  boolean isAbandoned() {
    return abandoned;
  }

  /** Records, at the end of a task, when the client interrupted it, or {@link Timer#NEVER}. */
  public void setInterruptedAt(long instant) {
    interruptedAt = instant;
  }

  /**
   * Returns until when work may run that an interrupted task has left behind, or 0. It gets as long
   * as a closing client waits for a task, and then a short lease.
   */
  long unseenUntil() {
    return interruptedAt == Timer.NEVER ? 0 : interruptedAt + Core.CLOSE_TIMEOUT + Core.SHORT_LEASE;
  }

  /** Wraps a listener, which counts as work from now until it has returned. */
  public Runnable listener(Runnable action) {
    return new Callback(action, false);
  }

  /** Like {@link #listener}, for the completion of the acquire's future. */
  public Runnable delivery(Runnable action) {
    return new Callback(action, true);
  }

  boolean mayInclude(Thread thread) {
    return includes(thread) || (isUnknown() && threads.isEmpty());
  }

  private boolean includes(Thread thread) {
    return thread == owner
        || threads.contains(thread)
        || callbacks.stream().anyMatch(callback -> callback.thread == thread);
  }

  /** Reports whether a future may have passed the lock to a thread that has not used it yet. */
  private boolean isUnknown() {
    return owner == null && !fetched && callbacks.stream().noneMatch(c -> c.delivers);
  }

  boolean isOwnedByOneOf(Set<Thread> candidates) {
    return candidates.contains(owner);
  }

  /** Takes back a lock that has never left its future, and reports whether it did. */
  boolean takeBack(Set<Thread> closers) {
    return callbacks.isEmpty() && threads.isEmpty() && offer.takeBack(closers);
  }

  /** Reports whether the work may go on in any thread but the given ones. */
  boolean runsOutside(Set<Thread> idle) {
    // A callback can end during this call. Read first, it cannot hide the doubt that it leaves.
    Thread first = owner;
    return callbacks.stream().anyMatch(callback -> !idle.contains(callback.thread))
        || isUnknown()
        || (first != null && first.isAlive() && !idle.contains(first))
        || threads.stream().anyMatch(thread -> thread.isAlive() && !idle.contains(thread));
  }

  private final class Callback implements Runnable {
    private final Runnable action;
    private final boolean delivers;
    private volatile Thread thread;

    Callback(Runnable action, boolean delivers) {
      this.action = action;
      this.delivers = delivers;
      callbacks.add(this);
    }

    @Override
    public void run() {
      thread = Thread.currentThread();
      try {
        action.run();
      } finally {
        callbacks.remove(this);
      }
    }
  }
}
