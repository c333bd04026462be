package io.github.caddylock.internal.core;

import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockLostException;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockTask;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** Rare ends of a lock. The holder must learn of them, and the key must be freed on time. */
class EndOfLockTest extends ScriptedFixture {
  @Test
  void theListenerIsToldOnTimeWhileTheRenewalFindsNoServer() {
    Lock lock = grantedAfter(0, DEFAULTS.withLease(ofSeconds(3))).join();
    network.cut("a:1");
    assertToldAfter(3000, lock);
  }

  @Test
  void theListenerIsToldAtTheEndOfAShorterRenewalThatGetsNoReply() {
    Lock lock = grantedAfter(0, DEFAULTS).join();
    renewFor(2);
    assertToldAfter(2000, lock);
  }

  @Test
  void aListenerThatIsAddedWhileTheClientClosesIsToldAtOnce() {
    Lock lock = grantedAfter(0, DEFAULTS.withoutReleaseOnClose()).join();
    network.run(() -> core.close(Core.IGNORE));
    CompletableFuture<LockLostException> told = new CompletableFuture<>();
    lock.onLost(told::complete);
    assertThat(told).isDone();
  }

  @Test
  void aTaskThatLosesItsLockAndReturnsARunningFutureThrowsTheLoss() {
    network.server = ScriptedNetwork::agree;
    CompletableFuture<Void> rest = new CompletableFuture<>();
    LockTask<Lock, CompletableFuture<Void>, RuntimeException> task =
        lock -> {
          pass(5000);
          return rest;
        };
    LockOptions brief = DEFAULTS.withAtMost(ofSeconds(5));
    assertThrows(LockLostException.class, () -> locks.withLock("k", brief, task));
    rest.complete(null);
  }

  /** The first renewal may still arrive, and would cut the last one short. */
  @Test
  void aLongerRenewalGivesUpTheConnectionOfAShorterOneDespiteAnAnsweredRenewalBetweenThem() {
    grantedAfter(0, DEFAULTS.withoutRenewal());
    renewFor(20);
    network.reset();
    pass(200);
    network.reply("K# 7 k");
    renewFor(20);
    network.reply("K# 7 k");

    renewFor(600);
    assertThat(network.requests).endsWith("X 1", "K 7 600 k");
  }

  /** It would extend the lease that the release has cut to the at-least time. */
  @Test
  void anUnansweredRenewalIsNotRepeatedAfterTheRelease() {
    Lock lock = grantedAfter(0, DEFAULTS.withAtLeast(ofSeconds(20))).join();
    renewFor(600);
    network.requests.clear();
    network.server = ScriptedNetwork::agree;

    lock.releaseAsync();
    pass(10_000);
    assertThat(network.requests).containsExactly("K+final 7 20 k");
  }

  @Test
  void aDetachedLockIsNotReleasedAtItsAtMostTime() {
    grantedAfter(0, DEFAULTS.withAtMost(ofSeconds(5))).join().detach();
    pass(60_000);
    assertThat(network.requests).containsExactly("A 30 0 k");
  }

  /** The task may have left threads behind, which work until the JVM halts. */
  @Test
  void theKeyOfATaskThatACloseDuringTheExitHasInterruptedIsRenewedUntilTheHalt() {
    network.server = ScriptedNetwork::agree;
    Runnable exitAndClose =
        () -> {
          network.run(() -> core.exit(true, Core.IGNORE));
          network.run(() -> core.close(Core.IGNORE));
        };
    LockTask<Lock, Void, RuntimeException> task =
        lock -> CompletableFuture.runAsync(exitAndClose, hook -> new Thread(hook).start()).join();
    assertThrows(LockClientClosedException.class, () -> locks.withLock("k", DEFAULTS, task));

    pass(60_000);
    network.requests.clear();
    pass(30_000);
    assertThat(network.requests).isNotEmpty().allMatch(request -> request.startsWith("K 7 "));
  }

  /** The unanswered renewal may have extended the lease at the server. */
  @Test
  void theReleaseOfAnExpiredLockOutlastsAnOutageThatIsShorterThanALease() {
    Lock lock = grantedAfter(0, DEFAULTS).join();
    pass(29_000);
    network.cut("a:1");
    pass(1000);
    assertThat(lock.isHeld()).isFalse();

    lock.releaseAsync();
    pass(25_000);
    network.hellos.put("a:1", "active - 5");
    pass(200);
    assertThat(network.lastRequest()).isEqualTo("R 7 k");
  }

  /** That node may have granted the first attempt, under a token that the client never saw. */
  @Test
  void theResentAcquireOfALostLockIsCancelledAtTheNextActiveNode() {
    CompletableFuture<Lock> future = locks.acquireAsync("k", DEFAULTS);
    pass(0);
    String cancellation = "C " + network.lastTag.substring(1) + " k";
    network.reset();
    pass(200);
    network.reply("A# 7 k");
    pass(10_000);
    network.reply("E# K not-held k");
    assertThat(future.join().isHeld()).isFalse();

    future.join().releaseAsync();
    network.cut("a:1");
    network.hellos.put("a:1", "active - 6");
    pass(5000);
    assertThat(network.requests).contains(cancellation);
  }

  /** The first node may not have replicated the release, and the lock's lease is unknown. */
  @Test
  void aReleaseByTokenIsRepeatedAtTheNextActiveNodeForADefaultLease() {
    network.server = ScriptedNetwork::agree;
    network.run(() -> Requests.release(core, "k", 7, 0, Core.IGNORE));
    pass(0);
    network.cut("a:1");
    network.hellos.put("a:1", "active - 6");
    network.server = request -> "E# R not-ready k";
    pass(29_000);

    network.requests.clear();
    pass(200);
    assertThat(network.requests).containsExactly("R 7 k");
  }

  private void renewFor(int seconds) {
    network.run(() -> core.grants.find("k", 7).renew(seconds * Timer.SECOND, Core.IGNORE));
  }

  /** It does not look at the lock, because a look would reveal the loss without a timer. */
  private void assertToldAfter(long millis, Lock lock) {
    CompletableFuture<LockLostException> told = new CompletableFuture<>();
    lock.onLost(told::complete);
    pass(millis - 1);
    assertThat(told).isNotDone();
    pass(1);
    assertThat(told).isDone();
  }
}
