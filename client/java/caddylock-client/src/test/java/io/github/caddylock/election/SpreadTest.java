package io.github.caddylock.election;

import static io.github.caddylock.Eventually.assertSoon;
import static io.github.caddylock.Failures.raise;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockLostException;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockRefusedException;
import io.github.caddylock.LockUnavailableException;
import java.io.IOException;
import java.lang.Thread.State;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class SpreadTest extends SpreadFixture {
  private static final LockOptions SHARED = LockOptions.defaults().shared();

  @Test
  void listsOfTwoLengthsFormTwoGroupsSoThatNoKeyIsLeftUnserved() throws Exception {
    spread(rival, 2).start(this::workForever);
    take(2);
    spread(locks, 6).start(this::workForever);
    assertThat(take(4)).extracting(Term::key).containsExactlyInAnyOrder("k2", "k3", "k4", "k5");
    assertThat(holders(groupOf(2))).isOne();
    assertThat(holders(groupOf(6))).isOne();
  }

  @Test
  void aJoinStopsTheTakersWithoutAKeyAndThenTheGreatestTokens() throws Exception {
    Lock taken = rival.acquire("k3");
    spread(locks, 4).start(this::workWithSlowCleanup);
    List<Term> working = take(3);
    working.sort((a, b) -> Long.compare(a.token(), b.token()));

    rival.acquire(groupOf(4), SHARED);
    assertThat(interrupts.take()).isEqualTo(working.get(2).key());
    assertThat(working).extracting(Term::isHeld).containsExactly(true, true, false);
    assertThat(holders(working.get(2).key())).as("the key during the cleanup").isOne();

    taken.close();
    cleaned.countDown();
    awaitHolders(working.get(2).key(), 0);
    assertThat(terms).isEmpty();
    assertThat(errors).isEmpty();
  }

  @Test
  void neitherASmallerShareNorAStopInterruptsTheCleanupOfALostKey() throws Exception {
    Spread spread = spread(locks, 3);
    spread.start(this::workWithSlowCleanup);
    List<Term> working = take(3);
    working.sort((a, b) -> Long.compare(a.token(), b.token()));
    String lost = working.get(2).key();
    server.forceRelease(lost);
    rival.acquire(lost);
    server.advance(RENEWAL);
    assertThat(interrupts.take()).isEqualTo(lost);

    rival.acquire(groupOf(3), SHARED);
    rival.acquire(groupOf(3), SHARED);
    assertThat(interrupts.take()).isEqualTo(working.get(1).key());
    var stopped = CompletableFuture.runAsync(spread::stop, action -> new Thread(action).start());
    assertThat(interrupts.take()).isEqualTo(working.get(0).key());

    awaitHolders(groupOf(3), 2); // The membership is told after all takers.
    cleaned.countDown();
    stopped.get();
    assertThat(interrupts).isEmpty();
  }

  @Test
  void aKeyIsGivenBackWhileTheEarlierTaskOnItStillRuns() throws Exception {
    Semaphore attempts = new Semaphore(0);
    spread(before("withAny", attempts::release), 1).start(this::workWithSlowCleanup);
    Term first = terms.take();
    server.forceRelease("k0");
    server.advance(RENEWAL);

    attempts.acquire(3); // The second attempt has ended, because the third has begun.
    assertThat(terms).isEmpty();
    cleaned.countDown();
    assertThat(terms.take().token()).isGreaterThan(first.token());
  }

  @ParameterizedTest
  @ValueSource(strings = {"a handover", "a stop"})
  void checkLockThrowsOnlyAfterALoss(String cause) throws Exception {
    Spread spread = spread(locks, 2);
    spread.start(this::workWithSlowCleanup);
    List<Term> working = take(2);
    if (cause.equals("a stop")) {
      new Thread(spread::stop).start();
    } else {
      rival.acquire(groupOf(2), SHARED);
    }
    String key = interrupts.take();
    Term told = working.stream().filter(term -> term.key().equals(key)).findAny().orElseThrow();
    assertThat(told.isHeld()).isFalse();
    Thread.currentThread().interrupt(); // A task calls it with the interrupt that has told it.
    told.checkLock();
    assertThat(Thread.interrupted()).isTrue();

    server.forceRelease(key);
    server.advance(RENEWAL);
    assertThatThrownBy(told::checkLock).isInstanceOf(LockLostException.class);
  }

  @Test
  void aLossThatCheckLockThrowsIsReportedOnce() throws Exception {
    Spread spread = spread(locks, 1);
    spread.start(
        term -> {
          workWithSlowCleanup(term);
          CompletableFuture.runAsync(term::checkLock).join();
        });
    terms.take();
    server.forceRelease("k0");
    rival.acquire("k0");
    server.advance(RENEWAL);
    interrupts.take();
    cleaned.countDown();
    spread.stop();
    assertThat(errors).singleElement().isInstanceOf(LockLostException.class);
  }

  @Test
  void aStopEndsAReplicaThatHasSteppedAside() throws Exception {
    Spread spread = spread(locks, 1);
    var outcome = spread.start(this::workWithSlowCleanup);
    stepAside();
    new Thread(spread::stop).start();
    cleaned.countDown();
    outcome.get();
    assertThat(holders(groupOf(1))).isOne();
    assertThat(errors).hasOnlyElementsOfType(LockLostException.class);
  }

  @Test
  void anInterruptFromElsewhereEndsAReplicaThatHasSteppedAside() throws Exception {
    FutureTask<Void> run =
        new FutureTask<>(
            () -> {
              spread(locks, 1).run(this::workWithSlowCleanup);
              return null;
            });
    Thread caller = new Thread(run);
    caller.start();
    stepAside();
    caller.interrupt();
    cleaned.countDown();
    assertThatThrownBy(run::get).hasCauseInstanceOf(InterruptedException.class);
  }

  /** Makes the only key of a replica stuck, and waits until it has left its group to the rival. */
  private void stepAside() throws InterruptedException {
    terms.take();
    rival.acquire(groupOf(1), SHARED);
    server.forceRelease("k0");
    server.advance(RENEWAL);
    assertThat(errors.take()).hasMessageContaining("\"k0\" has lost its lock");
    awaitHolders(groupOf(1), 1);
  }

  @Test
  void aLostMembershipStopsNoTask() throws Exception {
    spread(locks, 2).start(this::workForever);
    List<Term> working = take(2);
    server.forceRelease(groupOf(2));
    server.advance(RENEWAL);
    assertThat(errors.take()).isInstanceOf(LockLostException.class);
    awaitHolders(groupOf(2), 1);
    assertThat(working).allMatch(Term::isHeld);
  }

  @Test
  void theShareStaysWithTheRankZeroAndWithoutAnAnswer() throws Exception {
    Semaphore returns = new Semaphore(0);
    spread(locks, 1)
        .start(
            term -> {
              terms.add(term);
              returns.acquire();
            });
    terms.take();
    server.forceRelease(groupOf(1));
    rival.acquire(groupOf(1), SHARED);
    returns.release(2);
    Term third = take(2).get(1);

    server.setReachable(false);
    assertThat(errors.take()).isInstanceOf(LockUnavailableException.class);
    assertThat(third.isHeld()).isTrue();
    returns.release();
    assertThat(errors.take()).as("of the next taker").isInstanceOf(LockUnavailableException.class);
  }

  @Test
  void aTaskThatReturnsOrFailsNeverEndsTheRun() throws Exception {
    List<Throwable> failures =
        List.of(
            new IOException("disk full"),
            new StackOverflowError(),
            new InterruptedException(),
            new LockRefusedException("denied", "about another lock"),
            new LockClientClosedException());
    Spread spread = spread(locks, 1);
    spread.run(
        term -> {
          int turn = terms.size();
          terms.add(term);
          if (turn > failures.size()) {
            spread.stop();
          } else if (turn > 0 && failures.get(turn - 1) instanceof Exception failure) {
            throw failure;
          } else if (turn > 0) {
            raise(failures.get(turn - 1));
          }
        });

    assertThat(errors).extracting(Throwable::getCause).hasSameElementsAs(failures);
    assertThat(errors)
        .hasOnlyElementsOfType(ExecutionException.class)
        .extracting(Exception::getMessage)
        .hasSize(failures.size())
        .contains("the work on \"k0\" failed: java.io.IOException: disk full");
  }

  @Test
  void stopReleasesTheMembershipAtOnceAndEachKeyAfterItsTask() throws Exception {
    Spread spread = spread(locks, 1);
    var outcome = spread.start(this::workWithSlowCleanup);
    terms.take();
    var stopped = CompletableFuture.runAsync(spread::stop, action -> new Thread(action).start());
    awaitHolders(groupOf(1), 0);
    assertThat(holders("k0")).isOne();
    assertThat(List.of(stopped, outcome)).noneMatch(CompletableFuture::isDone);

    cleaned.countDown();
    CompletableFuture.allOf(stopped, outcome).get();
    assertThat(holders("k0")).isZero();
    spread.run(terms::add);
    assertThat(terms).isEmpty();
  }

  @Test
  void twoTasksMayCallStopAtOnce() throws Exception {
    Spread spread = spread(locks, 2);
    CyclicBarrier both = new CyclicBarrier(2);
    CountDownLatch stopping = new CountDownLatch(2);
    spread.run(
        term -> {
          try {
            both.await();
          } finally {
            spread.stop();
            stopping.countDown();
          }
        });
    assertThat(stopping.getCount()).isZero();
    assertThat(Thread.interrupted()).isFalse();
    assertThat(holders("k0") + holders("k1") + holders(groupOf(2))).isZero();
  }

  @Test
  void aHandlerEndsTheReplicaByStoppingOrThrowing() throws Exception {
    LeaderTask<IOException> failing =
        term -> {
          throw new IOException();
        };
    CompletableFuture<Spread> stopping = new CompletableFuture<>();
    stopping.complete(builder(locks, 2).onError(e -> stopping.join().stop()).build());
    stopping.join().run(failing);

    RuntimeException fault = new IllegalStateException();
    Spread throwing = builder(locks, 2).onError(e -> raise(fault)).build();
    assertThatThrownBy(() -> throwing.run(failing)).isSameAs(fault);
  }

  @Test
  void theCallsOfTheHandlerTakeTurns() throws Exception {
    Queue<Thread> workers = new ConcurrentLinkedQueue<>();
    Semaphore turns = new Semaphore(0);
    stoppedAtTheEnd(
            builder(locks, 2)
                .interval(Duration.ofDays(1))
                .onError(
                    e -> {
                      errors.add(e);
                      turns.acquireUninterruptibly();
                    }))
        .start(
            term -> {
              workers.add(Thread.currentThread());
              throw new IOException();
            });

    try {
      assertSoon(
          "one call runs while the other waits",
          () ->
              errors.size() == 1
                  && workers.stream().anyMatch(worker -> worker.getState() == State.BLOCKED));
    } finally {
      turns.release(2);
    }
  }

  @Test
  void anInterruptFromElsewhereEndsTheRunAfterItsTasks() {
    Thread caller = Thread.currentThread();
    LeaderTask<InterruptedException> task =
        term -> {
          caller.interrupt();
          workForever(term);
        };
    assertThatThrownBy(() -> spread(locks, 1).run(task)).isInstanceOf(InterruptedException.class);
    assertThat(holders("k0") + holders(groupOf(1))).isZero();
    assertThat(errors).isEmpty();
  }

  @Test
  void closingTheClientEndsTheReplicaAndFreesItsMembershipAtOnce() throws Exception {
    var outcome = spread(locks, 2).start(this::workForever);
    take(2);
    locks.close();
    assertThatThrownBy(outcome::get).hasCauseInstanceOf(LockClientClosedException.class);
    assertThat(holders(groupOf(2))).isZero();
    assertThat(errors).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(strings = {"withLock", "withAny"})
  void aLastingRefusalOfTheMembershipOrOfATakerEndsTheReplica(String method) {
    RuntimeException denied = new LockRefusedException("denied", "refused");
    Spread spread = spread(before(method, () -> raise(denied)), 3);
    assertThatThrownBy(() -> spread.run(terms::add)).isSameAs(denied);
    assertThat(errors).isEmpty();

    assertThatThrownBy(spread.start(terms::add)::get).cause().isSameAs(denied);
    assertThat(errors).containsExactly(denied);
    assertThat(holders(groupOf(3))).isZero();
  }

  @Test
  void aLastingRefusalOfALaterMembershipStopsTheTasksAndFreesTheirKeys() throws Exception {
    RuntimeException denied = new LockRefusedException("denied", "refused");
    AtomicBoolean joined = new AtomicBoolean();
    Runnable refuseToJoinAgain =
        () -> {
          if (joined.getAndSet(true)) {
            throw denied;
          }
        };
    var outcome = spread(before("withLock", refuseToJoinAgain), 1).start(this::workForever);
    terms.take();
    server.forceRelease(groupOf(1));
    server.advance(RENEWAL);

    awaitHolders("k0", 0);
    assertThatThrownBy(outcome::get).cause().isSameAs(denied);
  }

  @ParameterizedTest
  @ValueSource(strings = {"withLock", "withAny"})
  void aRefusalThatCanPassIsReportedAndTriedAgain(String method) throws Exception {
    RuntimeException full = new LockRefusedException("too-many-keys", "refused");
    AtomicBoolean refused = new AtomicBoolean();
    Runnable refuseOnce =
        () -> {
          if (!refused.getAndSet(true)) {
            throw full;
          }
        };
    spread(before(method, refuseOnce), 1).start(this::workForever);
    terms.take();
    assertThat(errors.take()).isSameAs(full);
  }

  @Test
  void theOptionsApplyToTheKeysAndTheMembership() throws Exception {
    stoppedAtTheEnd(builder(locks, 1).lease(Duration.ofSeconds(8)).note("web3"))
        .start(this::workForever);
    terms.take();
    for (String key : List.of("k0", groupOf(1))) {
      assertThat(rival.query(key).leaseLeft()).hasSeconds(8);
      assertThat(rival.holderDetails(key).orElseThrow().note()).isEqualTo("web3");
    }
  }

  @Test
  void badArgumentsFailBeforeAnyRequest() {
    locks.close();
    assertRejected("g", List.of(), "the list of keys is empty");
    assertRejected("g", List.of("a", "b", "a"), "the key \"a\" is listed twice");
    assertRejected("g", keys(257), "the spread has 257 keys; list at most 256, and hash");
    assertRejected("g", List.of("a\n"), "U+000A");
    assertRejected("", keys(1), "the group is empty");
    assertRejected("g".repeat(1020), keys(1), "write at most 1024");
    assertThat(Spread.of(locks, "g", keys(256))).isNotNull();
    assertThatThrownBy(() -> builder(locks, 1).margin(Duration.ofMinutes(1)).build())
        .hasMessageContaining("margin");
  }

  private void assertRejected(String group, List<String> keys, String message) {
    assertThatIllegalArgumentException()
        .isThrownBy(() -> Spread.of(locks, group, keys))
        .withMessageContaining(message);
  }

  private List<Term> take(int count) throws InterruptedException {
    List<Term> taken = new ArrayList<>();
    while (taken.size() < count) {
      taken.add(terms.take());
    }
    return taken;
  }

  /** Returns a proxy of the client, as Spring makes one, which acts before a method's calls. */
  private LockClient before(String name, Runnable action) {
    InvocationHandler handler =
        (proxy, method, arguments) -> {
          if (method.getName().equals(name)) {
            action.run();
          }
          try {
            return method.invoke(locks, arguments);
          } catch (InvocationTargetException thrown) {
            throw thrown.getCause();
          }
        };
    Class<?>[] types = {LockClient.class};
    return (LockClient) Proxy.newProxyInstance(getClass().getClassLoader(), types, handler);
  }
}
