package io.github.caddylock.internal.core;

import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import io.github.caddylock.internal.Client;
import io.github.caddylock.internal.config.ClientId;
import io.github.caddylock.internal.config.Settings;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks the exact times, for which the conformance suite has only lower bounds. */
@Timeout(120)
class CoreTest {
  private static final LockOptions DEFAULTS = LockOptions.defaults();

  private final ScriptedNetwork network = new ScriptedNetwork();
  private Core core;
  private LockClient locks;

  @BeforeEach
  void open() {
    network.hellos.put("a:1", "active - 5");
    long five = 5 * Timer.SECOND;
    Settings settings =
        new Settings(
            List.of("a:1", "b:1"), ClientId.create("test", ""), "", five, 1000 * five, five, five);
    core = network.get(() -> new Core(network, settings));
    locks = new Client(network, core, "test", () -> {});
  }

  @AfterEach
  void closingLeavesNoTimerOrConnectionAfterFiveSeconds() {
    CompletableFuture<Void> closed = new CompletableFuture<>();
    network.run(() -> core.close((none, failure) -> closed.complete(null)));
    pass(5000);
    assertThat(closed).isDone();
    assertThat(network.timers).isEmpty();
    assertThat(network.peers).isEmpty();
  }

  @Test
  void anIdleClientRedialsEveryThreeSeconds() {
    pass(7000);
    assertThat(network.dials).containsExactly("a:1@0", "b:1@0", "b:1@3000", "b:1@6000");
  }

  @Test
  void theLeaseCountsFromTheRequestAndIsRenewedAfterAThird() {
    Lock lock = grantedAfter(1000, DEFAULTS).join();
    assertEquals(ofSeconds(29), lock.leaseLeft());
    pass(8999);
    assertThat(network.requests).hasSize(1);
    pass(1);
    assertEquals("K 7 30 k", network.lastRequest());
    pass(19_999);
    assertTrue(lock.isHeld());
    pass(1);
    assertFalse(lock.isHeld());
  }

  @Test
  void aPausedProgramSeesTheLossBeforeAnyTimerFires() {
    Lock lock = grantedAfter(0, DEFAULTS).join();
    network.pause = 30 * Timer.SECOND;
    assertFalse(lock.isHeld());
    network.pause = 0;
  }

  @Test
  void aGrantThatExpiredOnItsWayIsAcquiredAgain() {
    Future<Lock> future = grantedAfter(40_000, DEFAULTS.withWait(ofMinutes(1)));
    network.reply("E# K taken k");
    assertFalse(future.isDone());
    assertThat(network.requests).containsExactly("A 30 60 k", "K 7 30 k", "A 30 20 k");
  }

  @Test
  void aReleaseFailsAfterFiveSecondsAndContinuesInTheBackground() {
    Lock lock = grantedAfter(0, DEFAULTS).join();
    network.cut("a:1");
    Future<Void> released = lock.releaseAsync();
    pass(4999);
    assertFalse(released.isDone());
    assertThat(network.dials).contains("a:1@200", "a:1@400", "a:1@4800");
    pass(1);
    assertThatThrownBy(released::get).hasMessageEndingWith("a:1: refused; b:1: refused");
    network.hellos.put("a:1", "active - 5");
    pass(200);
    assertEquals("R 7 k", network.lastRequest());
  }

  @Test
  void anOlderActiveNodeIsUsedOnlyAfterFifteenSeconds() {
    Lock lock = grantedAfter(0, DEFAULTS).join();
    network.hellos.put("b:1", "active - 4");
    network.cut("a:1");
    lock.releaseAsync();
    pass(14_999);
    assertThat(network.requests).hasSize(1);
    pass(1);
    assertEquals("R 7 k", network.lastRequest());
  }

  @Test
  void aSuspensionRenewsEvenAnUnrenewedLock() {
    grantedAfter(0, DEFAULTS.withoutRenewal());
    network.suspended = true;
    pass(5000);
    assertEquals("K 7 30 k", network.lastRequest());
  }

  @Test
  void theExitShortensTheLeaseAndKeepsRenewing() {
    Lock lock = grantedAfter(0, DEFAULTS).join();
    exitAndConfirmRenewals(90);
    assertThat(network.requests)
        .startsWith("A 30 0 k", "K 7 2 k", "K 7 2.667 k")
        .endsWith("K 7 30 k");
    assertTrue(lock.isHeld());
  }

  @Test
  void theExitKeepsTheAtLeastTime() {
    grantedAfter(0, DEFAULTS.withAtLeast(ofSeconds(9)));
    exitAndConfirmRenewals(0);
    assertEquals("K 7 9 k", network.lastRequest());
  }

  @Test
  void theExitLeavesUnrenewedLocksAlone() {
    grantedAfter(0, DEFAULTS.withoutRenewal());
    exitAndConfirmRenewals(0);
    grantedAfter(0, DEFAULTS.withoutRenewal()).join().detach();
    assertThat(network.requests).containsOnly("A 30 0 k");
  }

  @Test
  void aLockDetachedDuringTheExitGetsItsFullLeaseBack() {
    Lock lock = grantedAfter(0, DEFAULTS).join();
    exitAndConfirmRenewals(0);
    network.run(() -> core.grants.all().get(0).detach(Core.IGNORE));
    network.reply("K# 7 k");
    network.reply("K# 7 k");
    assertThat(network.requests).containsExactly("A 30 0 k", "K 7 2 k", "K 7 30 k");
    assertThrows(IllegalStateException.class, lock::check);
  }

  @Test
  void theExitShortensALeaseWhoseRenewalIsInTransit() {
    grantedAfter(0, DEFAULTS);
    pass(10_000);
    network.run(() -> core.exit(true, Core.IGNORE));
    network.reply("K# 7 k");
    assertEquals("K 7 2 k", network.lastRequest());
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "",
        "A#",
        "A# 7",
        "A# -7 k",
        "A# 99999999999999999999 k",
        "A# 7 other",
        "R# 7 k",
        "Q# 1 x 0 k",
        "M",
        "HTTP/1.1 400",
        "E malformed text"
      })
  void aBadReplyMovesTheAcquireToANewConnection(String line) {
    locks.acquireAsync("k", DEFAULTS);
    network.reply(line);
    assertThat(network.requests).containsExactly("A 30 0 k", "X 1", "A 30 0 k");
  }

  private CompletableFuture<Lock> grantedAfter(long millis, LockOptions options) {
    CompletableFuture<Lock> future = locks.acquireAsync("k", options);
    pass(millis);
    network.reply("A# 7 k");
    return future;
  }

  private void exitAndConfirmRenewals(int seconds) {
    network.run(() -> core.exit(true, Core.IGNORE));
    for (int i = 0; i < seconds * 10; i++) {
      network.reply("K# 7 k");
      pass(100);
    }
  }

  private void pass(long millis) {
    network.advance(millis * Timer.MILLISECOND);
  }
}
