package io.github.caddylock.internal.core;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.caddylock.Lock;
import io.github.caddylock.LockLostException;
import io.github.caddylock.LockLostException.Reason;
import io.github.caddylock.LockRefusedException;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;

class RejectedHelloTest extends ScriptedFixture {
  @Test
  void aCopyLosesItsLocksAndDropsItsReleases() {
    Lock held = grantedAfter(0, DEFAULTS).join();
    Future<Void> pending = grantedAfter(0, DEFAULTS).join().releaseAsync();
    network.reject("client-in-use");
    pass(60_000);
    assertEquals(Reason.COPIED, assertThrows(LockLostException.class, held::release).reason());
    assertThatThrownBy(pending::get).hasCauseInstanceOf(LockLostException.class);
    assertThat(network.requests).containsExactly("A 30 0 k", "A 30 0 k", "R 7 k");
    assertThat(network.ids.stream().distinct()).hasSize(2);
  }

  @Test
  void aCopyDoesNotReleaseALockThatExpiredInItsSnapshot() {
    Lock lock = grantedAfter(0, DEFAULTS.withoutRenewal()).join();
    pass(30_000);
    network.reject("client-in-use");
    pass(1000);
    assertThat(lock.releaseAsync()).isCompletedExceptionally();
    assertThat(network.requests).containsExactly("A 30 0 k");
  }

  @Test
  void aRefusedClientFailsCallsAtOnceAndRecovers() {
    network.hellos.put("b:1", "standby a:1 5");
    network.reject("denied");
    Future<Lock> refused = locks.acquireAsync("k", DEFAULTS);
    pass(200);
    assertTrue(refused.isDone());
    assertThatThrownBy(refused::get).hasCauseInstanceOf(LockRefusedException.class);
    network.rejected.clear();
    pass(1);
    assertTrue(grantedAfter(200, DEFAULTS).join().isHeld());
  }

  @Test
  void aLossNamesTheRefusalThatCausedIt() {
    Lock lock = grantedAfter(0, DEFAULTS).join();
    network.reject("cert-revoked");
    pass(30_000);
    assertThatThrownBy(lock::check)
        .hasMessageContaining("lease ran out")
        .hasMessageEndingWith("was revoked; b:1: refused (cert-revoked)")
        .hasCauseInstanceOf(LockRefusedException.class);
  }
}
