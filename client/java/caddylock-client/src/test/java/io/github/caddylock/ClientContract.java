package io.github.caddylock;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The behaviour that the fake shares with a real server. */
@Timeout(120)
abstract class ClientContract {
  static final LockOptions LONG = LockOptions.defaults().withLease(ofMinutes(10));

  LockClient locks;
  LockClient rival;

  abstract LockClient newClient(String name);

  /** Moves the fake's clock. Real time passes by itself while the test waits. */
  void pass(Duration time) {}

  @BeforeEach
  void open() {
    locks = newClient("mine");
    rival = newClient("rival");
  }

  @AfterEach
  void close() {
    locks.close();
    rival.close();
  }

  void awaitWaiters(String key, int count) throws InterruptedException {
    while (rival.query(key).waiters() != count) {
      Thread.sleep(5);
    }
  }

  @Test
  void everyFormOfALockCarriesItsNoteUnchanged() throws Exception {
    String note = " 1+1 \"größe\" 🔒 %41\t\033 ";
    LockOptions noted = LONG.withNote(note);
    locks.acquire("one", noted.withMonitor(ofMinutes(1)));
    locks.acquireAll(List.of("a", "b"), noted);
    locks.acquireSome(List.of("x", "y"), 2, noted);
    locks.acquire("plain", LONG);

    for (String key : List.of("one", "a", "b", "x", "y")) {
      assertEquals(note, rival.holderDetails(key).orElseThrow().note());
    }
    assertEquals("", rival.holderDetails("plain").orElseThrow().note());
    assertThat(rival.holderDetails("free")).isEmpty();
  }

  @Test
  void aReleasePassesTheKeyOnWithAGreaterToken() throws Exception {
    String key = " größe 🔒 ";
    Lock first = locks.acquire(key);
    assertThat(rival.tryAcquire(key)).isEmpty();
    Future<Lock> second = rival.acquireAsync(key, LONG);
    awaitWaiters(key, 1);
    first.releaseAsync().get();
    first.close();
    assertThat(second.get().token()).isGreaterThan(first.token());
    assertThat(first.leaseLeft()).isZero();
    assertThrows(IllegalStateException.class, first::check);
  }

  @Test
  void aPoolPrefersTheLeastUsedMemberAndThenTheEarliest() throws Exception {
    List<String> pool = List.of("b", "a");
    LockOptions two = LONG.withLimit(2).withWait(Duration.ZERO);
    for (String key : List.of("b", "a", "b", "a")) {
      assertThat(locks.acquireAny(pool, two).key()).isEqualTo(key);
    }
    assertThat(assertThrows(LockTimeoutException.class, () -> locks.acquireAny(pool, two)).key())
        .isEqualTo("{b,a}");
  }

  @Test
  void theLargestPoolIsGranted() throws Exception {
    List<String> pool = IntStream.range(0, 256).mapToObj("%01024d"::formatted).toList();
    MultiLock taken = locks.acquireSome(pool, 128, LONG.shared());
    assertThat(taken.locks()).extracting(Lock::key).isEqualTo(pool.subList(0, 128));
  }

  @Test
  void aWaitTimesOutAndTheHolderCanBeNamed() throws Exception {
    assertThat(locks.holder("k")).isEmpty();
    rival.acquire("k");
    Future<Lock> waiting = locks.acquireAsync("k", LONG.withWait(ofMillis(20)));
    pass(ofMillis(20));
    assertThatThrownBy(waiting::get).hasCauseInstanceOf(LockTimeoutException.class);
    assertThat(locks.holder("k").map(Holder::name)).contains(rival.name());
  }

  @Test
  void aTryWaitsIfItIsToldToWaitForever() throws Exception {
    Lock first = rival.acquire("k");
    Future<Boolean> second =
        inThread(() -> locks.tryAcquire("k", LONG.withWaitForever()).isPresent());
    awaitWaiters("k", 1);
    first.release();
    assertTrue(second.get());
  }

  @Test
  void waitingForeverEqualsTheDefault() {
    assertThat(LONG.withoutWait().withWaitForever()).isEqualTo(LONG).hasSameHashCodeAs(LONG);
  }

  @Test
  void anExceptionShowsTheCallersStack() {
    assertThatThrownBy(() -> locks.release("k", 7))
        .isInstanceOf(LockNotHeldException.class)
        .hasStackTraceContaining("anExceptionShowsTheCallersStack");
  }

  @Test
  void theSmallestLimitAppliesAndAWriterStopsLaterReaders() throws Exception {
    Lock limited = locks.acquire("k", LONG.withLimit(2));
    locks.acquire("k", LONG.shared());
    assertThat(locks.tryAcquire("k", LONG.shared())).isEmpty();
    limited.release();
    assertThat(locks.tryAcquire("k", LONG.shared())).isPresent();
    rival.acquireAsync("k", LONG);
    awaitWaiters("k", 1);
    assertThat(locks.tryAcquire("k", LONG.shared())).isEmpty();
  }

  @Test
  void severalKeysAreTakenInByteOrderOrNotAtAll() throws Exception {
    MultiLock both = rival.acquireAll(List.of("🔒", "ｚ"), LONG);
    assertThat(both.token("ｚ")).isLessThan(both.token("🔒"));
    assertThrows(
        LockTimeoutException.class,
        () -> locks.acquireAll(List.of("ｚ", "a"), LONG.withoutWait().withAtLeast(ofMinutes(10))));
    assertTrue(rival.acquire("a").isHeld());
  }

  @Test
  void aDetachedLockOutlivesItsClientAndObeysItsToken() throws Exception {
    Lock lock = locks.acquire("k");
    lock.detach();
    lock.close();
    locks.close();
    rival.renew("k", lock.token(), ofMinutes(10));
    assertThat(rival.query("k").leaseLeft()).isGreaterThan(ofMinutes(5));
    assertTrue(assertThrows(LockNotHeldException.class, () -> rival.release("k", 7)).isTaken());
    rival.releaseAfter("k", lock.token(), ofMinutes(3));
    assertThat(rival.query("k").leaseLeft()).isBetween(ofMinutes(1), ofMinutes(3));
    rival.release("k", lock.token());
    assertFalse(rival.query("k").isHeld());
  }

  @Test
  void atLeastOutlastsTheScope() throws Exception {
    long token = locks.withLock("digest", LONG.withAtLeast(ofMinutes(3)), Lock::token);
    assertEquals(token, rival.query("digest").token());
  }

  @Test
  void aLossInterruptsTheTaskAndLeavesNoInterruptBehind() {
    LockTask<Lock, Void, RuntimeException> hang =
        lock -> {
          pass(ofMillis(100));
          while (!Thread.currentThread().isInterrupted()) {
            LockSupport.park();
          }
          return null;
        };
    LockLostException lost =
        assertThrows(
            LockLostException.class,
            () -> locks.withLock("k", LONG.withAtMost(ofMillis(100)), hang));
    assertEquals(LockLostException.Reason.HELD_TOO_LONG, lost.reason());
    assertFalse(Thread.interrupted());
  }

  @Test
  void aCheckedExceptionOfTheTaskPassesThrough() throws Exception {
    LockTask<Lock, Void, IOException> fail =
        lock -> {
          throw new IOException();
        };
    assertThrows(IOException.class, () -> locks.withLock("k", LONG, fail));
    assertFalse(rival.query("k").isHeld());
  }

  @Test
  void aLossInsideTryWithResourcesDoesNotSuppressItself() {
    assertThrows(
        LockLostException.class,
        () -> {
          try (Lock lock = locks.acquire("k")) {
            rival.release("k", lock.token());
            lock.renew(ofMinutes(1));
          }
        });
  }

  @Test
  void anInterruptAndAnEndedFutureWithdrawTheirAcquires() throws Exception {
    rival.acquire("k");
    FutureTask<Lock> blocked = new FutureTask<>(() -> locks.acquire("k"));
    Thread thread = new Thread(blocked);
    thread.start();
    Future<Lock> cancelled = locks.acquireAsync("k", LONG);
    CompletableFuture<Lock> timed = locks.acquireAsync("k", LONG);
    awaitWaiters("k", 3);
    thread.interrupt();
    cancelled.cancel(false);
    timed.orTimeout(0, TimeUnit.SECONDS);
    assertThatThrownBy(blocked::get).hasCauseInstanceOf(InterruptedException.class);
    awaitWaiters("k", 0);
  }

  @Test
  void anInterruptedThreadStillReleasesAndCloses() throws Exception {
    Lock lock = locks.acquire("a", LONG);
    locks.acquire("b", LONG);
    Thread.currentThread().interrupt();
    lock.close();
    locks.close();
    assertTrue(Thread.interrupted());
    assertTrue(rival.acquireAll(List.of("a", "b"), LONG).isHeld());
  }

  @Test
  void closingEndsLocksWaitersAndLaterCalls() throws Exception {
    Lock lock = locks.acquire("k");
    Future<Lock> waiting = locks.acquireAsync("k", LONG);
    locks.close();
    assertThrows(LockClientClosedException.class, lock::close);
    assertThrows(LockClientClosedException.class, () -> locks.query("k"));
    for (Future<Lock> future : List.of(waiting, locks.acquireAsync("k", LONG))) {
      assertThatThrownBy(future::get).hasCauseInstanceOf(LockClientClosedException.class);
    }
  }

  @Test
  void closingRunsTheListenersBeforeItReleases() throws Exception {
    Lock lock = locks.acquireAsync("k", LONG).get();
    CompletableFuture<List<Object>> seen = new CompletableFuture<>();
    lock.onLost(lost -> seen.complete(List.of(lost.reason(), lock.isHeld(), tokenOf("k"))));
    locks.close();
    assertEquals(
        List.of(LockLostException.Reason.CLIENT_CLOSED, false, lock.token()), seen.getNow(null));
    assertEquals(0, tokenOf("k"));
  }

  @Test
  void closingReleasesAnUnfetchedGrantAndFailsItsFuture() throws Exception {
    Future<Lock> unfetched = locks.acquireAsync("k", LONG);
    while (!unfetched.isDone()) {
      Thread.sleep(5);
    }
    locks.close();
    assertEquals(0, tokenOf("k"));
    assertThatThrownBy(unfetched::get).hasCauseInstanceOf(LockClientClosedException.class);
  }

  @Test
  void aListenerThatClosesTheClientDoesNotWaitForItself() throws Exception {
    locks.acquire("k", LONG).onLost(lost -> locks.close());
    locks.close();
    assertEquals(0, tokenOf("k"));
  }

  @Test
  void closingReleasesTheLockOfAThreadThatHasEnded() throws Exception {
    inThread(() -> locks.acquire("k", LONG)).get();
    locks.close();
    assertEquals(0, tokenOf("k"));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"withLock", "withLocks", "try", "handed over", "callback", "executor", "logged"})
  void closingWaitsForRunningWorkWhichThenReleasesAndFails(String form) throws Exception {
    CompletableFuture<Void> entered = new CompletableFuture<>();
    CompletableFuture<Void> told = new CompletableFuture<>();
    CompletableFuture<Void> leave = new CompletableFuture<>();
    Future<?> work =
        start(
            form,
            held -> {
              held.onLost(lost -> told.complete(null));
              entered.complete(null);
              leave.join();
              if (form.startsWith("withLock")) {
                held.close(); // After an interrupt, only this shows that the work has ended.
              }
            });
    entered.get();
    Future<Long> tokenWhileClosing =
        inThread(
            () -> {
              told.get();
              assertThrows(LockClientClosedException.class, () -> locks.query("k"));
              long token = tokenOf("k");
              leave.complete(null);
              return token;
            });
    locks.close();
    assertTrue(leave.isDone());
    assertThat(tokenWhileClosing.get()).isPositive();
    assertEquals(0, tokenOf("k"));
    assertThatThrownBy(work::get).hasRootCauseInstanceOf(LockClientClosedException.class);
  }

  @ParameterizedTest
  @ValueSource(strings = {"isHeld", "check", "token", "leaseLeft", "renew", "onLost"})
  void closingWaitsForAThreadThatHasUsedTheLock(String method) throws Exception {
    Lock lock = locks.acquire("k", LONG);
    CompletableFuture<Void> used = new CompletableFuture<>();
    Thread closer = Thread.currentThread();
    AtomicBoolean closing = new AtomicBoolean();
    Future<Long> tokenWhileClosing =
        inThread(
            () -> {
              use(lock, method);
              used.complete(null);
              while (!closing.get() || closer.getState() == Thread.State.RUNNABLE) {
                Thread.yield();
              }
              return tokenOf("k");
            });
    used.get();
    closing.set(true);
    locks.close();
    assertThat(tokenWhileClosing.get()).isPositive();
    assertEquals(0, tokenOf("k"));
  }

  private static void use(Lock lock, String method) throws InterruptedException {
    switch (method) {
      case "isHeld" -> lock.isHeld();
      case "check" -> lock.check();
      case "token" -> lock.token();
      case "leaseLeft" -> lock.leaseLeft();
      case "renew" -> lock.renew(LONG.lease());
      default -> lock.onLost(lost -> {});
    }
  }

  @Test
  void closingInsideABlockLeavesItsKeyHeld() {
    LockTask<Lock, Void, RuntimeException> closeClient =
        lock -> {
          locks.close();
          return null;
        };
    assertThrows(LockClientClosedException.class, () -> locks.withLock("own", LONG, closeClient));
    assertThat(tokenOf("own")).isPositive();
  }

  private Future<?> start(String form, Consumer<Held> body) throws InterruptedException {
    Function<Held, Void> task =
        held -> {
          body.accept(held);
          return null;
        };
    Function<Lock, Void> block =
        lock -> {
          try (lock) {
            return task.apply(lock);
          }
        };
    return switch (form) {
      case "withLock" -> inThread(() -> locks.withLock("k", LONG, task::apply));
      case "withLocks" -> inThread(() -> locks.withLocks(List.of("j", "k"), LONG, task::apply));
      case "try" -> inThread(() -> block.apply(locks.acquire("k", LONG)));
      case "callback" -> inThread(() -> locks.acquireAsync("k", LONG).thenApply(block).get());
      case "executor" -> locks.acquireAsync("k", LONG).thenApplyAsync(block);
      case "logged" -> {
        CompletableFuture<Lock> granted = locks.acquireAsync("k", LONG).copy();
        granted.join().token();
        yield granted.thenApplyAsync(block);
      }
      default -> {
        Lock lock = locks.acquire("k", LONG);
        yield inThread(() -> lock.isHeld() ? block.apply(lock) : null);
      }
    };
  }

  static <T> Future<T> inThread(Callable<T> action) {
    FutureTask<T> task = new FutureTask<>(action);
    new Thread(task).start();
    return task;
  }

  long tokenOf(String key) {
    return assertDoesNotThrow(() -> rival.query(key).token());
  }

  @Test
  void aThousandWaitersNeedNoThreads() throws Exception {
    Lock first = rival.acquire("k");
    int threads = Thread.activeCount();
    List<Future<Void>> turns = new ArrayList<>();
    for (int i = 0; i < 1000; i++) {
      turns.add(locks.acquireAsync("k", LONG).thenAccept(Lock::close));
    }
    awaitWaiters("k", 1000);
    assertThat(Thread.activeCount()).isLessThan(threads + 10);
    first.release();
    for (Future<Void> turn : turns) {
      turn.get();
    }
  }

  @Test
  void badArgumentsSayWhatToWrite() {
    List<Executable> calls =
        List.of(
            () -> locks.acquire(""),
            () -> locks.acquireAsync("a\nb", LONG),
            () -> locks.query("🔒".substring(1)),
            () -> locks.holder("€".repeat(342)),
            () -> locks.release("k", -1),
            () -> locks.acquireAll(List.of(), LONG),
            () -> locks.acquireAll(List.of("k", "k"), LONG),
            () -> LONG.withLease(Duration.ZERO),
            () -> LONG.withWait(Duration.ofNanos(-1)),
            () -> LONG.withLimit(0),
            () -> locks.acquire("k", LONG.withMargin(ofSeconds(151))),
            () -> LONG.withAtMost(ofSeconds(1)).withAtLeast(ofSeconds(2)));
    calls.forEach(
        call ->
            assertThat(assertThrows(IllegalArgumentException.class, call))
                .hasMessageContaining("; write"));
  }

  @Test
  void hugeDurationsDoNotOverflow() throws Exception {
    Duration huge = ofSeconds(Long.MAX_VALUE);
    assertTrue(locks.acquire("k", LONG.withWait(huge).withAtMost(huge)).isHeld());
  }
}
