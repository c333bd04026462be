package io.github.caddylock.election;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.caddylock.LockClient;
import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockLostException;
import io.github.caddylock.LockRefusedException;
import io.github.caddylock.LockUnavailableException;
import io.github.caddylock.testing.FakeLockServer;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Elections on the fake server. Only the pause after an error takes real time. */
@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class ElectionTest {
  @AutoClose private final FakeLockServer server = new FakeLockServer();
  private final LockClient locks = server.client("red");
  private final LockClient rival = server.client("blue");
  private final BlockingQueue<Term> terms = new LinkedBlockingQueue<>();
  private final BlockingQueue<Exception> errors = new LinkedBlockingQueue<>();
  private final CompletableFuture<Boolean> keptDuringCleanup = new CompletableFuture<>();

  @Test
  void stopTellsTheWorkWaitsForItAndThenResigns() throws Exception {
    Election red = election(locks).build();
    var outcome = red.start(this::leadWithCleanup);
    Term first = terms.take();
    var next = Election.of(rival, "k").start(terms::add);
    awaitWaiter();
    assertThat(first.isHeld()).isTrue();
    assertThat(red.leader().orElseThrow().name()).isEqualTo("red");
    red.stop();
    assertThat(keptDuringCleanup).isCompletedWithValue(true);
    assertThat(terms.take().token()).isGreaterThan(first.token());
    CompletableFuture.allOf(outcome, next).get();
    assertThat(red.leader()).isEmpty();
  }

  @Test
  void closingTheClientKeepsTheKeyUntilTheWorkHasEnded() throws Exception {
    var outcome = election(locks).build().start(this::leadWithCleanup);
    terms.take();
    locks.close();
    assertThatThrownBy(outcome::get).hasCauseInstanceOf(LockClientClosedException.class);
    assertThat(keptDuringCleanup).isCompletedWithValue(true);
    assertThat(rival.query("k").leaseLeft()).hasSeconds(6);
    server.advance(Duration.ofSeconds(6));
    assertThat(rival.holder("k")).isEmpty();
  }

  @Test
  void stopEndsAWaitAPauseAndLaterRuns() throws Exception {
    Election election = election(locks).interval(Duration.ofHours(1)).build();
    var pausing = election.start(term -> server.forceRelease("k"));
    assertThat(errors.take()).isInstanceOf(LockLostException.class);
    rival.acquire("k");
    var waiting = election.start(terms::add);
    awaitWaiter();
    election.stop();
    CompletableFuture.allOf(pausing, waiting).get();
    election.run(terms::add);
    assertThat(rival.query("k").waiters()).isZero();
    assertThat(terms).isEmpty();
    assertThat(errors).isEmpty();
  }

  @Test
  void stopInsideTheTaskLeavesNoInterruptButAnotherInterruptEndsTheRun() throws Exception {
    Election election = election(locks).build();
    LeaderTask<RuntimeException> interrupted =
        term -> {
          Thread.currentThread().interrupt();
          leadForever(term);
        };
    assertThatThrownBy(() -> election.run(interrupted)).isInstanceOf(InterruptedException.class);
    election.run(term -> election.stop());
    assertThat(Thread.interrupted()).isFalse();
    assertThat(election.leader()).isEmpty();
  }

  @Test
  void runGoesOnThroughALossAndAnOutage() throws Exception {
    Election election = election(locks).lease(Duration.ofSeconds(10)).build();
    election.start(this::leadForever);
    Term first = terms.take();
    server.setReachable(false);
    server.advance(Duration.ofSeconds(10));
    assertThat(errors.take()).isInstanceOf(LockLostException.class);
    assertThat(errors.take()).isInstanceOf(LockUnavailableException.class);
    server.setReachable(true);
    assertThat(terms.take().isHeld()).isTrue();
    assertThat(first.isHeld()).isFalse();
    election.stop();
  }

  @Test
  void anErrorOfTheLeaderEndsTheRunEvenIfItIsAboutAnotherLock() throws Exception {
    Election election = election(locks).build();
    for (Exception failure : List.of(new IOException(), new LockUnavailableException("", null))) {
      LeaderTask<Exception> task =
          term -> {
            throw failure;
          };
      assertThatThrownBy(() -> election.run(task)).isSameAs(failure);
      assertThat(election.leader()).isEmpty();
    }
  }

  @Test
  void aBackgroundLeaderThatFailsIsReportedAndCampaignsAgain() throws Exception {
    LeaderTask<Exception> task =
        term -> {
          terms.add(term);
          switch (terms.size()) {
            case 1 -> throw new IOException();
            case 2 -> throw new StackOverflowError();
            case 3 -> {
              Thread.currentThread().interrupt();
              throw new InterruptedException();
            }
            default -> {}
          }
        };
    election(locks).build().start(task).get();
    assertThat(errors).hasSize(3).first().isInstanceOf(IOException.class);
    assertThat(terms).extracting(Term::token).hasSize(4).doesNotHaveDuplicates();
  }

  @Test
  void aLeaderThatCannotRenewIsToldAQuarterOfItsLeaseEarly() throws Exception {
    Election election = election(locks).build();
    election.start(this::leadForever);
    Term term = terms.take();
    server.setReachable(false);
    server.advance(Duration.ofMillis(22_499));
    assertThat(term.isHeld()).isTrue();
    server.advance(Duration.ofMillis(1));
    assertThat(errors.take()).isInstanceOf(LockLostException.class);
    election.stop();
  }

  @ParameterizedTest
  @ValueSource(strings = {"too-many-keys", "too-many-waiters", "too-many-conns", "new"})
  void aRefusalThatCanPassIsTriedAgain(String code) throws Exception {
    election(refusedTwice(code)).build().run(terms::add);
    assertThat(errors).hasSize(2);
    assertThat(terms).hasSize(1);
  }

  @ParameterizedTest
  @ValueSource(strings = {"bad-key", "bad-lease", "denied", "cert-revoked"})
  void aLastingRefusalEndsTheRun(String code) {
    assertThatThrownBy(() -> election(refusedTwice(code)).build().run(terms::add))
        .isInstanceOf(LockRefusedException.class);
  }

  @Test
  void badArgumentsFailAtOnce() {
    assertThatThrownBy(() -> Election.of(locks, "")).hasMessageContaining("key");
    assertThatThrownBy(() -> election(locks).lease(Duration.ZERO)).hasMessageContaining("lease");
    assertThatThrownBy(() -> election(locks).interval(Duration.ZERO))
        .hasMessageContaining("interval");
  }

  private Election.Builder election(LockClient client) {
    return Election.builder(client, "k").interval(Duration.ofMillis(1)).onError(errors::add);
  }

  private void leadForever(Term term) throws InterruptedException {
    terms.add(term);
    new CountDownLatch(1).await();
  }

  private void leadWithCleanup(Term term) throws InterruptedException {
    try {
      leadForever(term);
    } finally {
      server.advance(Duration.ofSeconds(1));
      keptDuringCleanup.complete(!term.isHeld() && rival.query("k").token() == term.token());
    }
  }

  private void awaitWaiter() throws InterruptedException {
    while (rival.query("k").waiters() == 0) {
      Thread.sleep(1);
    }
  }

  /** Wraps the client, because the fake server has no limits or access rules. */
  private LockClient refusedTwice(String code) {
    InvocationHandler handler =
        (proxy, method, arguments) -> {
          if (errors.size() < 2) {
            throw new LockRefusedException(code, "refused");
          }
          return method.invoke(locks, arguments);
        };
    Class<?>[] types = {LockClient.class};
    return (LockClient) Proxy.newProxyInstance(getClass().getClassLoader(), types, handler);
  }
}
