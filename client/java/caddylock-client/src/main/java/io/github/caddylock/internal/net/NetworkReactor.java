package io.github.caddylock.internal.net;

import io.github.caddylock.internal.config.Settings;
import io.github.caddylock.internal.config.Tls;
import io.github.caddylock.internal.core.Reactor;
import io.github.caddylock.internal.core.Tasks.Task;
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
import java.util.function.Supplier;

/**
 * Serves the sockets and timers of one client on one thread.
 *
 * <p>A lone caller writes its own request, which saves a thread hop. Concurrent callers leave
 * theirs to the I/O thread, which writes them together. The sockets never block, so an interrupt
 * cannot close them.
 *
 * <p>The program may run out of threads or memory and live on. The I/O thread then interrupts the
 * tasks of lost locks itself, which needs neither, and repeats the rest until it succeeds.
 */
public final class NetworkReactor extends Reactor {
  /**
   * After traffic the thread sleeps for less than any reply timeout, so that new timers need not
   * wake it.
   */
  private static final long BUSY_SLEEP = TimeUnit.MILLISECONDS.toNanos(500);

  /** The selector's timeout stops while the machine sleeps, so it is short while a lock is held. */
  private static final long LEASE_SLEEP = TimeUnit.SECONDS.toNanos(1);

  /** The time between attempts while threads or memory are lacking. */
  private static final long TROUBLE_SLEEP = TimeUnit.MILLISECONDS.toNanos(50);

  /**
   * The bytes that must be free before a recovery. On less, each of its allocations could cost a
   * collection and delay the interrupts, and a class that it uses first could break for good.
   */
  private static final int RECOVERY_ROOM = 256 << 10;

  private static final long AWAKE = -1;

  final Selector selector;

  private final LeaseClock clock =
      new LeaseClock(System::nanoTime, System::currentTimeMillis, this::clockJumped);
  private final Tls tls;
  private final Settings settings;
  private final Threads threads;
  private final Thread ioThread;
  private final List<SocketTransport> unflushed = new ArrayList<>();
  private final Runnable runCallbacks;
  private final Supplier<Task> overdueTask = this::findOverdueTask;
  private Runnable recovery;
  private long sleepsUntil = AWAKE;

  /** Whether more requests are likely to follow the next one at once. */
  private boolean crowded;

  /** Whether a step has failed, so that the core must recover. */
  private volatile boolean damaged;

  /** It is a volatile field, so that no compiler removes the allocation. */
  private volatile byte[] room;

  private volatile boolean stopped;

  /** Creates a reactor without threads. {@code tls} is null for cleartext. */
  public NetworkReactor(Settings settings, Tls tls, Logger logger) {
    this.tls = tls;
    this.settings = settings;
    threads = new Threads(logger, this::wakeForTrouble);
    runCallbacks = threads::runCallbacks;
    ioThread = threads.create("io", this::serve);
    try {
      selector = Selector.open();
    } catch (IOException e) {
      throw new UncheckedIOException("cannot start the lock client", e);
    }
  }

  /** Starts the threads. {@code recovery} runs under the mutex after a step has failed. */
  public void start(Runnable recovery) {
    this.recovery = recovery;
    threads.start();
    ioThread.start();
  }

  /** Ends all threads. The core must be closed, unless {@link #start} has not succeeded. */
  public void stop() {
    stopped = true;
    selector.wakeup();
    Threads.join(List.of(ioThread), Timer.NEVER);
    closeSelector();
    threads.stop();
  }

  @Override
  public long now() {
    return clock.now();
  }

  @Override
  public void callBack(Runnable callback) {
    // The queue comes last, so that a callback is not in it if this call fails and is repeated.
    afterUnlock(runCallbacks);
    threads.add(callback);
  }

  @Override
  public void log(Level level, String message) {
    threads.log(level, message, null);
  }

  @Override
  protected Transport dial(String address, Transport.Listener listener) {
    Dialer dialer = new Dialer(address, settings, tls, new HandshakeClock(System::nanoTime));
    SocketTransport transport = new SocketTransport(this, dialer, listener);
    Thread thread = threads.create("dial", transport::connect);
    afterUnlock(() -> transport.startDial(thread));
    return transport;
  }

  @Override
  protected void stepFailed() {
    damaged = true;
    wakeForTrouble();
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

  private void wakeForTrouble() {
    if (Thread.currentThread() != ioThread) {
      selector.wakeup();
    }
  }

  private void closeSelector() {
    try {
      selector.close();
    } catch (IOException failure) {
      threads.log(Level.WARNING, "cannot close the lock client's selector", failure);
    }
  }

  /** Every caller and every lease depends on this loop. */
  private void serve() {
    while (!stopped) {
      try {
        serveAndReport();
      } catch (Error failure) {
        if (!isOutOfMemory(failure)) {
          throw failure; // The program's handler of uncaught exceptions decides.
        }
        // The recovery logs later. A log that first runs in a full heap can break for good.
        damaged = true;
        Thread.interrupted();
        LockSupport.parkNanos(TROUBLE_SLEEP);
      }
    }
  }

  private void serveAndReport() {
    try {
      serveOnce();
    } catch (IOException | RuntimeException failure) {
      damaged = true;
      threads.log(Level.ERROR, "the lock client's I/O thread failed and continues", failure);
      LockSupport.parkNanos(BUSY_SLEEP);
    }
  }

  private void serveOnce() throws IOException {
    threads.retryCallbacks();
    if (damaged || threads.isStarved()) {
      for (Task task = get(overdueTask); task != null; task = get(overdueTask)) {
        task.interrupt();
      }
    }

    if (damaged) {
      room = new byte[RECOVERY_ROOM];
      room = null;
    }
    long sleep = get(this::turn);
    if (threads.isStarved()) {
      sleep = Math.min(sleep, TROUBLE_SLEEP);
    }
    Thread.interrupted(); // A stray interrupt would make the selector spin.
    selector.select(Math.max(0, TimeUnit.NANOSECONDS.toMillis(sleep)) + 1);
  }

  private Task findOverdueTask() {
    sleepsUntil = AWAKE; // A turn follows, so this step has nothing to settle.
    return tasks.findOverdue();
  }

  /** Reads, fires the timers, writes, and returns how long to sleep. */
  private long turn() {
    sleepsUntil = AWAKE;
    if (damaged) {
      recovery.run();
      damaged = false;
    }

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
