package io.github.caddylock;

import io.github.caddylock.internal.core.Wire;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Condition;

/**
 * A key as a {@link java.util.concurrent.locks.Lock}. It belongs to the thread that locked it, and
 * is reentrant for that thread. Views with the same client, key and limit are the same lock.
 *
 * <p>Unlike a local lock it can be lost, and locking can fail with a {@link LockException}. Closing
 * the client waits for {@link #unlock}.
 */
public final class LockView implements java.util.concurrent.locks.Lock {
  private record Id(LockClient client, String key, int limit) {}

  /** One grant of a key to one thread, which alone uses these fields. */
  private static final class Hold {
    final Lock lock;
    long count = 1;

    /** Whether isHeldByCurrentThread has returned false. The thread may then never unlock. */
    boolean knownLost;

    /** The lost hold that this one has replaced, or null. An outer caller may still unlock it. */
    Hold replaced;

    Hold(Lock lock) {
      this.lock = lock;
    }
  }

  /** The holds of each thread. A thread without any has no map. */
  private static final ThreadLocal<Map<Id, Hold>> HOLDS = new ThreadLocal<>();

  /** Makes writes before an unlock visible after the next lock, even through another client. */
  private static final AtomicLong HANDOVERS = new AtomicLong();

  private final Id id;
  private final LockOptions options;

  LockView(LockClient client, String key, LockOptions options) {
    Wire.checkKey(key);
    this.options = Objects.requireNonNull(options, "options").withoutReleaseOnClose();
    id = new Id(client, key, options.limit());
  }

  /**
   * Waits for the key. An interrupt only moves the thread to the end of the queue, and the thread
   * keeps its interrupt status.
   *
   * @throws LockLostException if this thread locks again after it has lost the lock, unless {@link
   *     #isHeldByCurrentThread} has told it of the loss
   */
  @Override
  public void lock() {
    enterDespiteInterrupts(options.withWaitForever());
  }

  @Override
  public void lockInterruptibly() throws InterruptedException {
    enter(options.withWaitForever());
  }

  @Override
  public boolean tryLock() {
    return enterDespiteInterrupts(options.withoutWait());
  }

  @Override
  public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
    return enter(options.withWait(Duration.ofNanos(Math.max(0, unit.toNanos(time)))));
  }

  /**
   * Undoes one lock of this thread. The last unlock releases the key like {@link Held#close}, and
   * ends the thread's hold even if it throws.
   *
   * @throws IllegalMonitorStateException if this thread has not locked the key
   * @throws LockLostException if the lock was lost
   * @throws LockClientClosedException if the client was closed while the lock was held
   */
  @Override
  public void unlock() {
    Hold hold = requireHold();
    if (hold.count > 1) {
      hold.count--;
      return;
    }
    if (hold.replaced == null) {
      HOLDS.get().remove(id);
    } else {
      HOLDS.get().put(id, hold.replaced);
    }
    if (HOLDS.get().isEmpty()) {
      HOLDS.remove();
    }
    HANDOVERS.incrementAndGet();
    hold.lock.close();
  }

  /**
   * Throws {@link UnsupportedOperationException}, because a signal cannot reach other processes.
   */
  @Override
  public Condition newCondition() {
    throw new UnsupportedOperationException("a distributed lock has no conditions");
  }

  /**
   * Reports whether this thread has locked the key and still holds it. After false, the thread need
   * not unlock, and its next lock acquires the key afresh.
   */
  public boolean isHeldByCurrentThread() {
    Hold hold = hold();
    if (hold == null) {
      return false;
    }
    hold.knownLost = !hold.lock.isHeld();
    return !hold.knownLost;
  }

  /**
   * Returns this thread's lock, for {@link Held#check} and {@link Held#onLost}. End it only with
   * {@link #unlock}.
   *
   * @throws IllegalMonitorStateException if this thread has not locked the key
   */
  public Lock current() {
    return requireHold().lock;
  }

  /** Returns the fencing token of the {@link #current} lock. */
  public long token() {
    return current().token();
  }

  @Override
  public String toString() {
    return "LockView[" + id.key + "]";
  }

  private boolean enter(LockOptions waiting) throws InterruptedException {
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    Hold hold = hold();
    if (hold != null && !hold.knownLost) {
      hold.lock.check();
      hold.count++;
      return true;
    }
    Optional<Lock> granted = id.client.tryAcquire(id.key, waiting);
    granted.ifPresent(this::own);
    return granted.isPresent();
  }

  private boolean enterDespiteInterrupts(LockOptions waiting) {
    boolean interrupted = false;
    try {
      while (true) {
        try {
          return enter(waiting);
        } catch (InterruptedException e) {
          interrupted = true;
        }
      }
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  private void own(Lock lock) {
    HANDOVERS.get();
    if (HOLDS.get() == null) {
      HOLDS.set(new HashMap<>());
    }
    Hold hold = new Hold(lock);
    hold.replaced = HOLDS.get().put(id, hold);
    if (hold.replaced != null) {
      hold.replaced.replaced = null; // Otherwise a pool's thread would keep every lock it has lost.
    }
  }

  private Hold hold() {
    Map<Id, Hold> holds = HOLDS.get();
    return holds == null ? null : holds.get(id);
  }

  private Hold requireHold() {
    Hold hold = hold();
    if (hold == null) {
      throw new IllegalMonitorStateException("this thread has not locked \"" + id.key + "\"");
    }
    return hold;
  }
}
