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
import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockUnavailableException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks the exact times, for which the conformance suite has only lower bounds. */
class CoreTest extends ScriptedFixture {
  private static final LockOptions BLOCK = DEFAULTS.withoutReleaseOnClose();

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
  void theAtMostTimeEndsALockAtTheFirstLook() {
    Lock lock = grantedAfter(0, DEFAULTS.withAtMost(ofSeconds(5))).join();
    network.pause = 5 * Timer.SECOND;
    assertFalse(lock.isHeld());
    assertEquals("R 7 k", network.lastRequest());
  }

  @Test
  void aLateGrantThatNoServerConfirmsIsNotDelivered() {
    Future<Lock> future = grantedAfter(40_000, DEFAULTS);
    network.cut("a:1");
    pass(7000);
    assertThatThrownBy(future::get).hasCauseInstanceOf(LockUnavailableException.class);
  }

  @Test
  void closingRenewsRunningWorkAndThenLeavesItToItsLease() {
    Lock lock = grantedAfter(0, BLOCK.withLease(ofSeconds(9))).join();
    network.run(() -> core.close(Core.IGNORE));
    assertFalse(lock.isHeld());
    pass(3000);
    network.reply("K# 7 k");
    pass(2000);
    assertThrows(LockClientClosedException.class, lock::close);
    assertThat(network.requests).containsExactly("A 9 0 k", "K 7 9 k");
    assertThat(network.warnings).singleElement().asString().endsWith("[k]");
  }

  @Test
  void closingDuringTheExitGivesRunningWorkItsFullLeaseBack() {
    grantedAfter(0, BLOCK);
    exitAndConfirmRenewals(0);
    network.run(() -> core.close(Core.IGNORE));
    network.reply("K# 7 k");
    network.reply("K# 7 k");
    assertThat(network.requests).containsExactly("A 30 0 k", "K 7 2 k", "K 7 30 k");
  }

  @Test
  void aCloseDuringTheExitRenewsRunningWorkWithShortLeasesUntilTheHalt() {
    grantedAfter(0, BLOCK);
    CompletableFuture<Void> closed = new CompletableFuture<>();
    network.run(() -> core.close((none, failure) -> closed.complete(null)));
    exitAndConfirmRenewals(0);
    pass(5000);
    assertThat(closed).isNotDone();
    network.reply("K# 7 k");
    assertThat(closed).isDone();
    pass(700);
    assertThat(network.requests).containsExactly("A 30 0 k", "K 7 2 k", "K 7 2.667 k");
  }

  @Test
  void aMarginBringsTheRenewalForwardAndShrinksWithTheLease() {
    Lock lock = grantedAfter(0, DEFAULTS.withMargin(ofSeconds(6))).join();
    pass(4000);
    assertEquals("K 7 30 k", network.lastRequest());
    network.reply("K# 7 k");
    exitAndConfirmRenewals(0);
    pass(1499);
    assertTrue(lock.isHeld());
    pass(1);
    assertFalse(lock.isHeld());
  }

  @Test
  void aReleaseOfAnOwnLockByItsTokenGoesOnUntilTheLeaseEnds() {
    Lock lock = grantedAfter(0, BLOCK.withoutRenewal().withLease(ofMinutes(10))).join();
    network.cut("a:1");
    network.run(() -> Requests.release(core, "k", 7, 0, Core.IGNORE));
    lock.detach();
    pass(590_000);
    network.hellos.put("a:1", "active - 5");
    pass(200);
    assertEquals("R 7 k", network.lastRequest());
  }

  @Test
  void theReplayOfAReleaseOutlastsItsConnectionAndEndsWithItsLease() {
    grantedAfter(0, DEFAULTS.withLease(ofSeconds(100))).join().releaseAsync();
    network.reply("R# 7 k");
    for (int connection = 0; connection < 2; connection++) {
      network.cut("a:1");
      network.hellos.put("a:1", "active - 6");
      pass(10_000);
    }

    network.requests.clear();
    for (int i = 0; i < 500; i++) {
      network.reply("E# R not-ready k");
      pass(200);
    }
    assertThat(network.requests).containsOnly("R 7 k").hasSize(400);
  }

  @Test
  void theExitShortensNoLeaseOfAClosingClient() {
    grantedAfter(0, BLOCK);
    network.run(() -> core.close(Core.IGNORE));
    exitAndConfirmRenewals(0);
    assertThat(network.requests).containsExactly("A 30 0 k");
  }

  @Test
  void onlyAThreadThatWaitsForItselfIsWarnedAndOnlyOnce() {
    grantedAfter(0, DEFAULTS.shared()).join();
    locks.acquireAsync("k", DEFAULTS.shared());
    locks.acquireAsync("k", DEFAULTS.withoutWait());
    CompletableFuture.runAsync(() -> locks.acquireAsync("k", DEFAULTS)).join();
    assertThat(network.warnings).isEmpty();
    locks.acquireAsync("k", DEFAULTS);
    Future<Lock> nested = locks.acquireAsync("k", DEFAULTS.withoutHolderLookup());
    assertThat(network.warnings).singleElement().asString().contains("not reentrant");
    network.reply("T# k");
    assertThatThrownBy(nested::get).hasMessageEndingWith("held by this client");
  }

  @Test
  void aKeyWithAReplacementCharacterIsSentWithOneWarning() {
    locks.acquireAsync("Malmö", DEFAULTS);
    assertThat(network.warnings).isEmpty();
    String key = "Malm" + Character.toString(0xFFFD);
    locks.acquireAsync(key, DEFAULTS);
    locks.acquireAsync(key + "/2", DEFAULTS);
    assertThat(network.requests).contains("A 30 0 " + key);
    assertThat(network.warnings).singleElement().asString().contains(key, "U+FFFD", "locale");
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
}
