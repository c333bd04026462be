package io.github.caddylock.internal.core;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.caddylock.Lock;
import io.github.caddylock.LockLostException;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockTask;
import io.github.caddylock.MultiLock;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * An interrupted thread waits one real second for a release. The network's clock stands still
 * meanwhile, so a release to a silent server never ends in that time.
 */
class KnownLossTest extends ScriptedFixture {
  private static final long LEASE_MILLIS = 30_000;

  @BeforeEach
  void grantEveryKey() {
    network.server = ScriptedNetwork::agree;
  }

  @AfterEach
  void clearTheInterrupt() {
    Thread.interrupted();
  }

  @Test
  void closeOnAnInterruptedThreadThrowsTheLossAndKeepsTheInterrupt() throws Exception {
    Lock lock = locks.acquire("k");
    silenceTheServer();
    pass(LEASE_MILLIS);

    Thread.currentThread().interrupt();
    LockLostException lost = assertThrows(LockLostException.class, lock::close);
    assertThat(lost.reason()).isEqualTo(LockLostException.Reason.LEASE_OVER);
    assertThat(Thread.currentThread().isInterrupted()).isTrue();
  }

  @Test
  void aSecondCloseOnAnInterruptedThreadDoesNotThrowTheLossAgain() throws Exception {
    Lock lock = locks.acquire("k");
    silenceTheServer();
    pass(LEASE_MILLIS);
    Thread.currentThread().interrupt();
    assertThrows(LockLostException.class, lock::close);

    assertDoesNotThrow(lock::close);
    assertThat(Thread.currentThread().isInterrupted()).isTrue();
  }

  @Test
  void releaseOnAnInterruptedThreadThrowsTheLossOfAnyKey() throws Exception {
    MultiLock both = locks.acquireAll(List.of("a", "b"), DEFAULTS);
    both.locks().get(0).renew(Duration.ofHours(1));
    silenceTheServer();
    pass(LEASE_MILLIS);

    Thread.currentThread().interrupt();
    assertThat(assertThrows(LockLostException.class, both::release).key()).isEqualTo("b");
  }

  @Test
  void releaseOnAnInterruptedThreadReturnsIfTheLockWasHeld() throws Exception {
    Lock lock = locks.acquire("k");
    silenceTheServer();

    Thread.currentThread().interrupt();
    lock.release();
    assertThat(network.lastRequest()).isEqualTo("R 7 k");
    assertThat(Thread.currentThread().isInterrupted()).isTrue();
  }

  @Test
  void anInnerBlockThrowsItsLossWhenAnOutageOutlastsBothLeases() {
    LockTask<Lock, Void, RuntimeException> inner =
        lock -> {
          silenceTheServer();
          pass(LEASE_MILLIS);
          return null;
        };
    LockTask<Lock, Void, RuntimeException> outer =
        lock -> {
          LockLostException lost =
              assertThrows(LockLostException.class, () -> locks.withLock("inner", DEFAULTS, inner));
          assertThat(lost.key()).isEqualTo("inner");
          assertThat(Thread.currentThread().isInterrupted()).isTrue();
          grantEveryKey(); // The outer block waits for its cleanup without an interrupt.
          return null;
        };
    LockOptions endsFirst = DEFAULTS.withLease(Duration.ofSeconds(20));
    assertThrows(LockLostException.class, () -> locks.withLock("outer", endsFirst, outer));
  }

  private void silenceTheServer() {
    network.server = request -> null;
  }
}
