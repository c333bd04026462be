package io.github.caddylock.internal.core;

import io.github.caddylock.LockEvent;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.time.Instant;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;

/**
 * Passes the events of one acquire's locks to the hook, in order. They wait for the first {@link
 * #flush}, so that the caller's own thread reports the acquire.
 */
public final class Trace {
  private static final Trace OFF = new Trace(null, null);

  private final Reactor reactor;
  private final Consumer<? super LockEvent> hook;
  private final Queue<LockEvent> events = new ConcurrentLinkedQueue<>();
  private final ReentrantLock order = new ReentrantLock();
  private volatile boolean flushed;

  private Trace(Reactor reactor, Consumer<? super LockEvent> hook) {
    this.reactor = reactor;
    this.hook = hook;
  }

  static Trace of(Core core) {
    return core.settings.hook() == null ? OFF : new Trace(core.reactor, core.settings.hook());
  }

  /** Runs the hook on this thread for all events so far. The caller must not hold the mutex. */
  public void flush() {
    if (hook == null) {
      return;
    }
    flushed = true;
    order.lock();
    try {
      for (LockEvent event = events.poll(); event != null; event = events.poll()) {
        deliver(event);
      }
    } finally {
      order.unlock();
    }
  }

  /** Returns the start of an event. Without a hook it saves reading the clock. */
  long start() {
    return hook == null ? 0 : reactor.now();
  }

  /** Records an event that ends now. */
  void add(LockEvent.Kind kind, String key, long token, long start, RuntimeException error) {
    if (hook == null) {
      return;
    }
    Duration duration = Duration.ofNanos(reactor.now() - start);
    events.add(new LockEvent(kind, key, token, Instant.now().minus(duration), duration, error));
    if (flushed) {
      reactor.callBack(this::flush);
    }
  }

  /** Catches errors too, because one that left an acquire would leave its lock without a holder. */
  private void deliver(LockEvent event) {
    try {
      hook.accept(event);
    } catch (Throwable failure) {
      try {
        reactor.log(Level.WARNING, "the hook of the lock client threw " + failure);
      } catch (OutOfMemoryError unreported) {
        // The message needs memory too.
      }
    }
  }
}
