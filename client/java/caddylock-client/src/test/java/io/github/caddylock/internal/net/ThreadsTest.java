package io.github.caddylock.internal.net;

import static io.github.caddylock.Eventually.assertCollected;
import static io.github.caddylock.Eventually.assertSoon;
import static io.github.caddylock.Failures.raise;
import static java.lang.Thread.State.RUNNABLE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import io.github.caddylock.Failures;
import io.github.caddylock.TestLogger;
import java.lang.System.Logger.Level;
import java.lang.ref.WeakReference;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Callbacks and messages while threads cannot start, or die. */
@Timeout(120)
class ThreadsTest {
  private final Semaphore starvations = new Semaphore(0);
  private final Threads threads = new Threads(new TestLogger(message -> {}), starvations::release);
  private final Thread spare = (Thread) Internals.get(threads, "spare");
  private final BlockingQueue<Thread> runners = new LinkedBlockingQueue<>();
  private final Runnable callback = () -> runners.add(Thread.currentThread());
  private volatile boolean refused;

  ThreadsTest() {
    Internals.refuseThreads(threads, "workers", () -> refused);
  }

  @AfterEach
  void stop() {
    threads.stop();
  }

  @Test
  void withoutThreadsARetryIsRequestedAndLaterFindsAWorker() throws Exception {
    refused = true;
    callBack(callback);
    assertThat(threads.isStarved()).isTrue();
    assertThat(starvations.availablePermits()).isOne();
    assertThat(runners).isEmpty();

    refused = false;
    threads.retryCallbacks();
    assertThat(runners.take().getName()).isEqualTo("caddylock-worker");
    assertThat(threads.isStarved()).isFalse();
  }

  @Test
  void noWorkerIsRequestedWithoutACallbackOrForARetryThatIsNotDue() {
    refused = true;
    threads.runCallbacks();
    threads.add(callback);
    threads.retryCallbacks();
    assertThat(starvations.availablePermits()).isZero();
  }

  @Test
  void aBurstOfCallbacksRequestsOneWorkerWhileThatIsStarting() {
    AtomicInteger requests = new AtomicInteger();
    Thread tester = Thread.currentThread();
    Internals.refuseThreads(
        threads,
        "workers",
        () -> {
          if (Thread.currentThread() == tester && requests.incrementAndGet() == 1) {
            callBack(callback);
          }
          return false;
        });
    callBack(callback);
    assertThat(requests).hasValue(1);
  }

  @Test
  void aWorkerThatDiesRequestsARetryAndReachesTheUncaughtHandler() throws Exception {
    Error error = new OutOfMemoryError();
    CompletableFuture<Throwable> uncaught = new CompletableFuture<>();
    callBack(
        () -> {
          Thread.currentThread().setUncaughtExceptionHandler((dead, e) -> uncaught.complete(e));
          throw error;
        });
    assertThat(uncaught.get()).isSameAs(error);
    assertThat(threads.isStarved()).isTrue();
  }

  @ParameterizedTest
  @MethodSource(Failures.UNCHECKED)
  void theSpareRunsTheNextCallbackAfterAnErrorWhoseHandlerThrows(Throwable ofHandler)
      throws Exception {
    refused = true;
    spare.setUncaughtExceptionHandler((thread, error) -> raise(ofHandler));
    threads.start();
    callBack(
        () -> {
          threads.add(callback);
          throw new UnknownError();
        });
    assertThat(runners.take()).isSameAs(spare);
  }

  @Test
  void theSpareSleepsAgainAfterAStrayInterrupt() {
    threads.start();
    spare.interrupt();
    assertSoon(
        "the spare sleeps",
        () -> !spare.isInterrupted() && spare.getState() == Thread.State.WAITING);
  }

  @Test
  void aMessageForWhichNoThreadCanStartDoesNotFailItsCaller() {
    Internals.refuseThreads(threads, "logs", () -> true);
    assertDoesNotThrow(() -> threads.log(Level.WARNING, "message", null));
  }

  @Test
  void afterTheStopEachCallbackRunsOnItsCallersThread() {
    threads.stop();
    threads.add(callback);
    callBack(callback);
    callBack(callback);
    assertThat(runners).hasSize(3).containsOnly(Thread.currentThread());
  }

  @Test
  void theStopWaitsForARunningThread() {
    Thread tester = Thread.currentThread();
    AtomicBoolean stopping = new AtomicBoolean();
    AtomicBoolean awaited = new AtomicBoolean();
    Runnable work =
        () -> {
          assertSoon("the stop waits", () -> stopping.get() && tester.getState() != RUNNABLE);
          awaited.set(true);
        };
    threads.create("test", work).start();
    stopping.set(true);
    long start = System.nanoTime();
    threads.stop();
    boolean gaveUp = System.nanoTime() - start >= TimeUnit.SECONDS.toNanos(1);
    assertThat(awaited.get() || gaveUp).isTrue();
  }

  @Test
  void aThreadThatNeverStartedIsForgotten() {
    assertCollected(new WeakReference<>(threads.create("dial", callback)));
  }

  private void callBack(Runnable action) {
    threads.add(action);
    threads.runCallbacks();
  }
}
