package io.github.caddylock.internal.net;

import static io.github.caddylock.Eventually.assertSoon;
import static io.github.caddylock.Failures.raise;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.sun.management.ThreadMXBean;
import io.github.caddylock.Failures;
import io.github.caddylock.TestLogger;
import io.github.caddylock.internal.core.Tasks.Task;
import io.github.caddylock.internal.core.Timer;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** The I/O thread in trouble, without a core or a connection. */
@Timeout(120)
class NetworkReactorTest {
  private static final int RECOVERY_ROOM = 256 << 10;

  private final BlockingQueue<String> logged = new LinkedBlockingQueue<>();
  private final NetworkReactor reactor =
      new NetworkReactor(Internals.settings(), null, new TestLogger(logged::add));
  private final Thread ioThread = (Thread) Internals.get(reactor, "ioThread");
  private final BlockingQueue<String> events = new LinkedBlockingQueue<>();
  private final Semaphore searches = new Semaphore(0);
  private final CompletableFuture<Void> spareFreed = new CompletableFuture<>();
  private volatile Runnable recovery = () -> events.add("recovery");
  private volatile Runnable afterInterrupt = () -> {};
  private volatile boolean refused;

  @BeforeEach
  void start() {
    Internals.refuseThreads((Threads) Internals.get(reactor, "threads"), "workers", () -> refused);
    reactor.start(() -> recovery.run());
    awaitTurn();
  }

  @AfterEach
  void stopClosesTheSelector() {
    spareFreed.complete(null);
    reactor.stop();
    assertThat(reactor.selector.isOpen()).isFalse();
  }

  @Test
  void aCallerWithoutMemoryCausesAllInterruptsAndThenOneRecovery() throws Exception {
    addTask(true);
    addTask(true);
    failAsCaller();
    assertThat(List.of(events.take(), events.take(), events.take()))
        .containsExactly("interrupt", "interrupt", "recovery");
    awaitTurn();
    awaitTurn();
    assertThat(events).isEmpty();
  }

  @Test
  void aTimerWithoutMemoryCausesARecovery() throws Exception {
    onIoThread(() -> raise(new OutOfMemoryError()));
    assertThat(events.take()).isEqualTo("recovery");
  }

  @Test
  void anInterruptWithoutMemoryCausesARecovery() throws Exception {
    starve();
    afterInterrupt = () -> raise(new OutOfMemoryError());
    addTask(true);
    assertThat(List.of(events.take(), events.take())).containsExactly("interrupt", "recovery");
  }

  @Test
  void aTimerThatThrowsIsLoggedAndCausesARecovery() throws Exception {
    onIoThread(() -> raise(new IllegalStateException()));
    assertSoon("the failure is logged", () -> logged.toString().contains("failed and continues"));
    LockSupport.unpark(ioThread);
    assertThat(events.take()).isEqualTo("recovery");
  }

  @ParameterizedTest
  @MethodSource(Failures.UNCHECKED)
  void aRecoveryThatFailsIsRepeatedAfterAPause(Throwable failure) throws Exception {
    recovery = () -> raise(failure);
    failAsCaller();
    assertSoon("the thread pauses", () -> ioThread.getState() == Thread.State.TIMED_WAITING);
    recovery = () -> events.add("recovery");
    LockSupport.unpark(ioThread);
    assertThat(events.take()).isEqualTo("recovery");
  }

  /** An interrupt would end each pause at once. */
  @Test
  void aStrayInterruptIsClearedBeforeTheNextRecovery() throws Exception {
    recovery =
        () -> {
          recovery = () -> events.add("interrupted: " + ioThread.isInterrupted());
          ioThread.interrupt();
          throw new OutOfMemoryError();
        };
    failAsCaller();
    assertThat(events.take()).isEqualTo("interrupted: false");
  }

  @Test
  void onlyARecoveryFirstProvesThatTheHeapHasRoom() throws Exception {
    ThreadMXBean jvm = (ThreadMXBean) ManagementFactory.getThreadMXBean();
    BlockingQueue<Long> allocated = new LinkedBlockingQueue<>();
    Runnable measure = () -> allocated.add(jvm.getCurrentThreadAllocatedBytes());
    onIoThread(measure);
    long before = allocated.take();
    for (int i = 0; i < 20; i++) {
      awaitTurn();
    }
    onIoThread(measure);
    long healthy = allocated.take();
    assertThat(healthy - before).isLessThan(5 * RECOVERY_ROOM);

    recovery = measure;
    failAsCaller();
    assertThat(allocated.take() - healthy).isGreaterThanOrEqualTo(RECOVERY_ROOM);
    assertThat(Internals.get(reactor, "room")).isNull();
  }

  @Test
  void aHealthyClientDoesNotSearchItsTasks() {
    addTask(false);
    awaitTurn();
    awaitTurn();
    assertThat(searches.availablePermits()).isZero();
  }

  @Test
  void aCallbackBehindABlockedSpareRunsOnceAThreadCanStart() throws Exception {
    starve();
    addTask(true);
    assertThat(events.take()).isEqualTo("interrupt");
    refused = false;
    assertThat(events.take()).isEqualTo("callback");
  }

  /** A slow machine only lengthens the time. A few turns can follow earlier wake-ups. */
  @Test
  void withoutThreadsTheIoThreadPausesBetweenItsAttempts() throws Exception {
    starve();
    long start = System.nanoTime();
    addTask(false);
    searches.acquire(6);
    assertThat(Duration.ofNanos(System.nanoTime() - start)).isGreaterThan(Duration.ofMillis(50));
  }

  /** Leaves a callback waiting, because no worker can start and another blocks the spare. */
  private void starve() throws InterruptedException {
    refused = true;
    Runnable blocking =
        () -> {
          events.add("blocked");
          spareFreed.join();
        };
    reactor.run(() -> reactor.callBack(blocking));
    assertThat(events.take()).isEqualTo("blocked");
    reactor.run(() -> reactor.callBack(() -> events.add("callback")));
  }

  private void addTask(boolean overdue) {
    reactor.tasks.add(
        new Task() {
          @Override
          protected boolean checkLocks() {
            searches.release();
            return overdue;
          }

          @Override
          public void interrupt() {
            reactor.tasks.remove(this);
            events.add("interrupt");
            afterInterrupt.run();
          }
        });
  }

  private void failAsCaller() {
    assertThrows(OutOfMemoryError.class, () -> reactor.run(() -> raise(new OutOfMemoryError())));
  }

  private void onIoThread(Runnable action) {
    reactor.run(() -> new Timer(reactor, action).after(0));
  }

  /** Returns when the I/O thread has made a turn and waits in its selector. */
  private void awaitTurn() {
    AtomicBoolean fired = new AtomicBoolean();
    onIoThread(() -> fired.set(true));
    assertSoon("the I/O thread is idle", () -> fired.get() && isSelecting());
  }

  private boolean isSelecting() {
    StackTraceElement[] stack = ioThread.getStackTrace();
    return Arrays.stream(stack).anyMatch(frame -> frame.getMethodName().equals("select"));
  }
}
