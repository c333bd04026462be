package io.github.caddylock.internal.core;

import static io.github.caddylock.Failures.raise;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.caddylock.Lock;
import io.github.caddylock.LockLostException;
import io.github.caddylock.LockLostException.Reason;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockUnavailableException;
import io.github.caddylock.internal.Client;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What one recovery restores. {@link RecoveryTest} checks that the parts work together. */
class RecoveredClientTest extends ScriptedFixture {
  private final List<LockLostException> losses = new ArrayList<>();
  private final List<RuntimeException> failures = new ArrayList<>();
  private final Outcome<Void> recorded = (none, failure) -> failures.add(failure);

  @Test
  void aRecoveryWarnsAndReplacesTheConnectionAtOnce() {
    pass(1000);
    List<ScriptedNetwork.Peer> old = List.copyOf(network.peers);
    recover();
    assertThat(network.peers).hasSize(1).doesNotContainAnyElementsOf(old);
    assertThat(network.warnings).singleElement().asString().contains("ran out of memory");
  }

  @Test
  void aClosedClientDoesNotDialAgain() {
    locks.close();
    network.dials.clear();
    recover();
    pass(10_000);
    assertThat(network.dials).isEmpty();
  }

  @Test
  void aWaitingAcquireFailsAndIsWithdrawn() {
    CompletableFuture<Lock> waiting = locks.acquireAsync("k", DEFAULTS);
    pass(1000);
    recover();
    assertThatThrownBy(() -> waiting.getNow(null))
        .hasCauseInstanceOf(LockUnavailableException.class);
    assertThat(network.requests).filteredOn(request -> request.startsWith("A")).hasSize(1);
    assertThat(network.requests).anyMatch(request -> request.startsWith("C"));
  }

  @ParameterizedTest
  @CsvSource({"true, 1", "false, 0"})
  void aLockIsRenewedAtOnceUnlessItsRenewalIsOff(boolean renews, int renewals) {
    hold(renews ? DEFAULTS : DEFAULTS.withoutRenewal());
    recover();
    assertThat(network.requests).filteredOn(request -> request.startsWith("K")).hasSize(renewals);
  }

  @Test
  void queuedRenewalsFail() {
    Grant grant = hold(DEFAULTS);
    network.server = request -> null;
    for (int i = 0; i < 3; i++) {
      network.run(() -> grant.renew(Timer.SECOND * 30, recorded));
    }
    recover();
    assertThat(failures).hasSize(3).hasOnlyElementsOfType(LockUnavailableException.class);
  }

  @Test
  void aLossThatWasCutShortStillFailsTheQueuedRenewal() {
    Grant grant = hold(DEFAULTS);
    network.server = request -> null;
    network.run(
        () -> grant.renew(Timer.SECOND * 30, (none, lost) -> raise(new OutOfMemoryError())));
    network.run(() -> grant.renew(Timer.SECOND * 30, recorded));
    assertThrows(OutOfMemoryError.class, () -> network.reply("E# K taken k"));
    recover();
    assertThat(failures).singleElement().isInstanceOf(LockLostException.class);
    assertThat(losses).hasSize(1);
  }

  @Test
  void aLeaseThatEndedDuringTheTroubleIsLost() {
    hold(DEFAULTS);
    network.pause = 30 * Timer.SECOND;
    recover();
    assertThat(losses).extracting(LockLostException::reason).containsExactly(Reason.LEASE_OVER);
  }

  @Test
  void anAtMostTimeEndsOnTimeAlthoughItsTimerWasLost() {
    hold(DEFAULTS.withAtMost(ofSeconds(3)));
    loseTimers();
    recover();
    pass(1999);
    assertThat(losses).isEmpty();
    pass(1);
    assertThat(losses).extracting(LockLostException::reason).containsExactly(Reason.HELD_TOO_LONG);
  }

  @Test
  void anExitEndsAlthoughItsTimersWereLost() {
    network.run(
        () -> {
          core.exit(true, recorded);
          loseTimers();
        });
    recover();
    assertThat(failures).singleElement().isNull();
  }

  @Test
  void aCloseGoesOnAfterARecovery() {
    hold(DEFAULTS);
    locks.acquireAsync("other", DEFAULTS).thenAccept(lock -> lock.onLost(closing -> recover()));
    ((Client) locks).close(0);
    assertThat(core.isClosed()).isTrue();
  }

  @Test
  void aDialThatRanOutOfMemoryLeavesNoTimerThatFailsLater() {
    network.failingDials = 1;
    assertThrows(OutOfMemoryError.class, () -> pass(3000));
    recover();
    assertDoesNotThrow(() -> pass(10_000));
  }

  @Test
  void connectionsThatWereClosedHalfWayHoldUpNoHello() {
    network.hellos.put("b:1", "standby a:1 5");
    network.answersHellos = false;
    pass(1000);
    recover();
    network.failingCloses = 2;
    assertThrows(OutOfMemoryError.class, this::recover);
    assertThrows(OutOfMemoryError.class, this::recover);

    loseTimers();
    network.answersHellos = true;
    network.ids.clear();
    recover();
    pass(200);
    assertThat(network.ids).hasSize(2);
  }

  @Test
  void aConnectionThatWasClosedHalfWayIsForgotten() {
    network.failingCloses = 1;
    assertThat(core.router.find(1)).isPresent();
    assertThrows(OutOfMemoryError.class, this::recover);
    recover();
    assertThat(core.router.find(1)).isEmpty();
  }

  @Test
  void aStandbyThatWasNamedAsActiveIsNoLongerPreferred() {
    network.hellos.putAll(Map.of("a:1", "standby b:1 5", "b:1", "standby ? 5"));
    pass(1000);
    recover();
    pass(1000);
    assertThat(core.router.pick(null, null)).isSameAs(core.router.pick(null, null));

    network.hellos.put("a:1", "standby ? 5");
    recover();
    assertThat(core.router.pick(null, null)).isNotSameAs(core.router.pick(null, null));
  }

  @Test
  void aSilentServerThatHadUsedUpTheSpareDialsGetsOneAgain() {
    network.answersHellos = false;
    network.reset();
    locks.acquireAsync("k", DEFAULTS);
    pass(6000);
    assertThat(network.peers).hasSize(1);
    recover();
    locks.acquireAsync("k", DEFAULTS);
    pass(1500);
    assertThat(network.peers).hasSize(2);
  }

  /** Acquires a lock, and lets a second pass, after which the client may dial again at once. */
  private Grant hold(LockOptions options) {
    network.server = ScriptedNetwork::agree;
    locks.acquireAsync("k", options).join().onLost(losses::add);
    pass(1000);
    return core.grants.find("k", 7);
  }

  private void loseTimers() {
    List.copyOf(network.timers).forEach(Timer::cancel);
  }

  private void recover() {
    network.run(core::recover);
  }
}
