package io.github.caddylock;

import static java.time.Duration.ofHours;
import static java.time.Duration.ofMillis;
import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.caddylock.testing.FakeLockServer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class FakeLockServerTest extends ClientContract {
  private final FakeLockServer server = new FakeLockServer();

  @Override
  LockClient newClient(String name) {
    return server.client(name);
  }

  @Override
  void pass(Duration time) {
    server.advance(time);
  }

  @Test
  void onlyARenewedLockSurvivesItsLease() throws Exception {
    Lock renewed = locks.acquire("a");
    Lock fixed = locks.acquire("b", LONG.withoutRenewal());
    pass(ofMinutes(10).minusMillis(1));
    assertEquals(ofMillis(1), fixed.leaseLeft());
    pass(ofHours(72));
    assertFalse(fixed.isHeld());
    assertTrue(renewed.isHeld());
    assertThatThrownBy(() -> rival.acquire("a", LONG.withoutWait()))
        .hasMessageEndingWith("held by mine for 3 days");
  }

  @Test
  void aForcedReleaseIsNoticedAtTheNextRenewal() throws Exception {
    List<LockLostException> losses = new ArrayList<>();
    MultiLock both = locks.acquireAll(List.of("a", "b"), LockOptions.defaults());
    both.onLost(losses::add);
    server.forceRelease("a");
    server.forceRelease("b");
    assertThat(losses).isEmpty();
    pass(ofSeconds(10));
    assertThat(losses).extracting(LockLostException::key).containsExactly("a");
  }

  @ParameterizedTest
  @ValueSource(strings = {"a", "b"})
  void severalKeysAreNoLongerHeldWhenOneIsLost(String key) throws Exception {
    MultiLock both = locks.acquireAll(List.of("a", "b"), LockOptions.defaults());
    assertTrue(both.isHeld());
    server.forceRelease(key);
    pass(ofSeconds(10));
    assertThat(both.locks()).filteredOn(Lock::isHeld).hasSize(1);
    assertFalse(both.isHeld());
    assertEquals(key, assertThrows(LockLostException.class, both::check).key());
  }

  @Test
  void anOutageFailsCallsAndLosesShortLeases() throws Exception {
    Lock brief = locks.acquire("a");
    Lock lasting = locks.acquire("b", LONG);
    Future<Lock> waiting = rival.acquireAsync("a", LONG);
    server.setReachable(false);
    assertThatThrownBy(waiting::get).hasCauseInstanceOf(LockUnavailableException.class);
    assertThrows(LockUnavailableException.class, () -> locks.acquire("c"));
    pass(ofMinutes(5));
    assertThrows(LockLostException.class, brief::close);
    server.setReachable(true);
    assertThat(rival.tryAcquire("a")).isPresent();
    pass(ofHours(1));
    assertTrue(lasting.isHeld());
    server.close();
    assertFalse(lasting.isHeld());
  }

  @Test
  void aReturnedStageKeepsItsKeysUntilItCompletes() throws Exception {
    CompletableFuture<Void> work = new CompletableFuture<>();
    assertThat((Object) locks.withLock("a", LONG, lock -> work)).isSameAs(work);
    locks.withLocks(List.of("b", "c"), LONG, both -> work.minimalCompletionStage());
    pass(ofHours(1));
    for (String key : List.of("a", "b", "c")) {
      assertThat(rival.holder(key)).isPresent();
    }
    work.completeExceptionally(new IllegalStateException());
    assertThat(rival.acquireAll(List.of("a", "b", "c"), LONG.withoutWait()).locks()).hasSize(3);
  }

  @Test
  void closeWaitsForAReturnedFuture() throws Exception {
    FutureTask<Void> work = new FutureTask<>(() -> null);
    locks.withLock(
        "a",
        LONG,
        lock -> {
          lock.onLost(lost -> new Thread(work).start());
          return work;
        });
    assertThat(rival.tryAcquire("a")).isEmpty();
    locks.close();
    assertThat(rival.tryAcquire("a")).isPresent();
  }
}
