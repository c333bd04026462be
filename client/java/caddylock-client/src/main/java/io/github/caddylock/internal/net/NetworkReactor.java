package io.github.caddylock.internal.net;

import io.github.caddylock.internal.config.Settings;
import io.github.caddylock.internal.config.Tls;
import io.github.caddylock.internal.core.Reactor;
import io.github.caddylock.internal.core.Timer;
import io.github.caddylock.internal.core.Transport;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * Serves the sockets and timers of one client on one thread.
 *
 * <p>A lone caller writes its own request, which saves a thread hop. Concurrent callers leave
 * theirs to the I/O thread, which writes them together. The sockets never block, so an interrupt
 * cannot close them.
 */
public final class NetworkReactor extends Reactor {
  /**
   * After traffic the thread sleeps for less than any reply timeout, so that new timers need not
   * wake it.
   */
  private static final long BUSY_SLEEP = TimeUnit.MILLISECONDS.toNanos(500);

  /** The selector's timeout stops while the machine sleeps, so it is short while a lock is held. */
  private static final long LEASE_SLEEP = TimeUnit.SECONDS.toNanos(1);

  private static final long AWAKE = -1;

  final Selector selector;

  private final LeaseClock clock =
      new LeaseClock(System::nanoTime, System::currentTimeMillis, this::clockJumped);
  private final Tls tls;
  private final Settings settings;
  private final Threads threads;
  private final Thread ioThread;
  private final List<SocketTransport> unflushed = new ArrayList<>();
  private long sleepsUntil = AWAKE;

  /** Whether more requests are likely to follow the next one at once. */
  private boolean crowded;

  private volatile boolean stopped;

  private NetworkReactor(Settings settings, Tls tls, Logger logger) throws IOException {
    this.tls = tls;
    this.settings = settings;
    selector = Selector.open();
    threads = new Threads(logger);
    ioThread = threads.create("io", this::serve);
  }

  /** Starts the I/O thread. {@code tls} is null for cleartext. */
  public static NetworkReactor start(Settings settings, Tls tls, Logger logger) {
    try {
      NetworkReactor reactor = new NetworkReactor(settings, tls, logger);
      reactor.ioThread.start();
      return reactor;
    } catch (IOException e) {
      throw new UncheckedIOException("cannot start the lock client", e);
    }
  }

  /** Ends all threads. The core must be closed. */
  public void stop() {
    stopped = true;
    selector.wakeup();
    Threads.join(List.of(ioThread), Timer.NEVER);
    threads.stop();
  }

  @Override
  public long now() {
    return clock.now();
  }

  @Override
  public void callBack(Runnable callback) {
    afterUnlock(() -> threads.callBack(callback));
  }

  @Override
  public void log(Level level, String message) {
    threads.log(level, message, null);
  }

  @Override
  protected Transport dial(String address, Transport.Listener listener) {
    Dialer dialer = new Dialer(address, settings, tls, new HandshakeClock(System::nanoTime));
    SocketTransport transport = new SocketTransport(this, dialer, listener);
    afterUnlock(threads.create("dial", transport::connect)::start);
    return transport;
  }

  @Override
  protected void settle() {
    if (sleepsUntil == AWAKE) {
      return;
    }
    if (!crowded && !unflushed.isEmpty()) {
      crowded = true;
      flush();
    }
    if (!unflushed.isEmpty() || nextTimer() < sleepsUntil) {
      wake();
    }
  }

  void flushSoon(SocketTransport transport) {
    unflushed.add(transport);
  }

  void wake() {
    if (sleepsUntil != AWAKE) {
      sleepsUntil = AWAKE;
      afterUnlock(selector::wakeup);
    }
  }

  private void clockJumped(long nanos) {
    wake(); // Timers may be due now.
    if (nanos >= LEASE_SLEEP && leasesRun()) {
      log(
          Level.WARNING,
          "this machine slept or its clock jumped: counting "
              + TimeUnit.NANOSECONDS.toSeconds(nanos)
              + " s against the leases");
    }
  }

  private void flush() {
    unflushed.forEach(SocketTransport::flush);
    unflushed.clear();
  }

  private void serve() {
    try (selector) {
      while (!stopped) {
        try {
          long sleep = get(this::turn);
          Thread.interrupted(); // A stray interrupt would make the selector spin.
          selector.select(Math.max(0, TimeUnit.NANOSECONDS.toMillis(sleep)) + 1);
        } catch (IOException | RuntimeException | OutOfMemoryError failure) {
          // Every caller and every lease depends on this thread.
          threads.log(Level.ERROR, "the lock client's I/O thread failed and continues", failure);
          LockSupport.parkNanos(BUSY_SLEEP);
        }
      }
    } catch (IOException failure) {
      threads.log(Level.WARNING, "cannot close the lock client's selector", failure);
    }
  }

  /** Reads, fires the timers, writes, and returns how long to sleep. */
  private long turn() {
    sleepsUntil = AWAKE;
    int lines = 0;
    for (SelectionKey key : selector.selectedKeys()) {
      lines += ((SocketTransport) key.attachment()).serve();
    }
    selector.selectedKeys().clear();
    fireTimers();
    crowded = lines > 1 || !unflushed.isEmpty();
    flush();
    long now = now();
    long limit = lines > 0 ? BUSY_SLEEP : leasesRun() ? LEASE_SLEEP : Timer.NEVER - now;
    sleepsUntil = Math.max(0, Math.min(nextTimer(), now + limit));
    return sleepsUntil - now;
  }
}
