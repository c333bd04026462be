package io.github.caddylock;

import static java.time.Duration.ofSeconds;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.caddylock.testing.FakeLockServer;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class LockViewTest {
  private final FakeLockServer server = new FakeLockServer();
  private final LockClient locks = server.client();
  private final LockView view = locks.asLock("k");

  @Test
  void itIsReentrantForItsThreadThroughEveryViewOfTheKey() throws Exception {
    view.lock();
    assertTrue(locks.asLock("k").tryLock());
    assertFalse(locks.asLock("k", LockOptions.defaults().shared()).tryLock());
    view.unlock();
    assertEquals(view.token(), locks.query("k").token());
    view.unlock();
    assertFalse(locks.query("k").isHeld());
    assertThrows(IllegalMonitorStateException.class, view::unlock);
  }

  @Test
  void anotherThreadCanNeitherEnterNorUnlock() throws Exception {
    view.lock();
    assertFalse(ClientContract.inThread(() -> view.tryLock(-1, TimeUnit.SECONDS)).get());
    ClientContract.inThread(() -> assertThrows(IllegalMonitorStateException.class, view::unlock))
        .get();
    Future<Boolean> timed = ClientContract.inThread(() -> view.tryLock(5, TimeUnit.SECONDS));
    awaitWaiter();
    server.advance(ofSeconds(5));
    assertFalse(timed.get());
    assertTrue(view.isHeldByCurrentThread());
  }

  @Test
  void lockOutlastsAnInterruptAndKeepsItsStatus() throws Exception {
    view.lock();
    FutureTask<Boolean> waiter =
        new FutureTask<>(
            () -> {
              view.lock();
              return view.isHeldByCurrentThread() && Thread.interrupted();
            });
    Thread thread = new Thread(waiter);
    thread.start();
    awaitWaiter();
    thread.interrupt();
    view.unlock();
    assertTrue(waiter.get());
  }

  @Test
  void theInterruptibleFormsThrowEvenForTheOwner() {
    view.lock();
    Thread.currentThread().interrupt();
    assertThrows(InterruptedException.class, view::lockInterruptibly);
    Thread.currentThread().interrupt();
    assertThrows(InterruptedException.class, () -> view.tryLock(0, TimeUnit.SECONDS));
    assertThrows(UnsupportedOperationException.class, view::newCondition);
  }

  @Test
  void aLossSurfacesAtUnlockAndTheViewStaysUsable() {
    view.lock();
    loseTheLock();
    assertThrows(LockLostException.class, view::lock);
    assertThrows(LockLostException.class, view::tryLock);
    assertFalse(view.isHeldByCurrentThread());
    assertThrows(LockLostException.class, view::unlock);
    assertTrue(view.tryLock());
  }

  @Test
  void aThreadThatSkipsItsUnlocksAfterALossGetsTheKeyAgain() throws Exception {
    for (boolean loses : new boolean[] {true, false, false, true, true, false}) {
      view.lock();
      view.lock();
      assertEquals(view.token(), locks.query("k").token());
      if (loses) {
        loseTheLock();
      }
      unlockIfHeld();
      assertEquals(!loses, locks.query("k").isHeld());
      unlockIfHeld();
      assertFalse(locks.query("k").isHeld());
    }
  }

  @Test
  void askingBeforeALossDoesNotHideIt() {
    view.lock();
    loseTheLock();
    unlockIfHeld();
    view.lock();
    assertTrue(view.isHeldByCurrentThread());
    loseTheLock();
    assertThrows(LockLostException.class, view::lock);
  }

  @Test
  void anOuterUnlockReportsItsLossAfterAnInnerCallHasLockedAfresh() throws Exception {
    view.lock();
    loseTheLock();
    assertFalse(view.isHeldByCurrentThread());
    Lock rival = server.client().acquire("k");
    assertFalse(view.tryLock());
    rival.close();

    view.lock();
    view.unlock();
    assertFalse(locks.query("k").isHeld());
    assertThrows(LockLostException.class, view::unlock);
    assertThrows(IllegalMonitorStateException.class, view::unlock);
  }

  @Test
  void closingTheClientDoesNotUnlock() {
    view.lock();
    locks.close();
    assertFalse(server.client().asLock("k").tryLock());
    assertThrows(LockClientClosedException.class, view::unlock);
  }

  private void loseTheLock() {
    server.forceRelease("k");
    server.advance(ofSeconds(10));
  }

  private void unlockIfHeld() {
    if (locks.asLock("k").isHeldByCurrentThread()) {
      view.unlock();
    }
  }

  private void awaitWaiter() throws InterruptedException {
    while (locks.query("k").waiters() == 0) {
      Thread.sleep(5);
    }
  }
}
