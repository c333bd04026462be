package io.github.caddylock;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.caddylock.internal.Client;
import io.github.caddylock.testing.FakeLockServer;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Work can run under a lock that no thread has fetched from its future. */
@Timeout(120)
class UnfetchedGrantTest {
  private static final LockOptions DEFAULTS = LockOptions.defaults();

  private final FakeLockServer server = new FakeLockServer();
  private final LockClient locks = server.client();
  private final LockClient rival = server.client();

  @ParameterizedTest
  @ValueSource(strings = {"stage", "minimal", "combine", "compose", "allOf", "anyOf"})
  void closingKeepsAGrantThatAStageHasWaitedFor(String how) throws Exception {
    Lock first = rival.acquire("k");
    passOn(locks.acquireAsync("k", DEFAULTS), how);
    first.release();
    assertTrue(isHeldAfterClose());
  }

  @ParameterizedTest
  @ValueSource(strings = {"stage", "minimal", "combine", "compose", "polled", "used"})
  void closingKeepsAGrantThatWasPassedOnLater(String how) throws Exception {
    passOn(locks.acquireAsync("k", DEFAULTS), how);
    assertTrue(isHeldAfterClose());
  }

  @Test
  void closingKeepsTheGrantOfAnotherThread() throws Exception {
    CompletableFuture.runAsync(() -> locks.acquireAsync("k", DEFAULTS), this::inThread).join();
    assertTrue(isHeldAfterClose());
  }

  @Test
  void closingKeepsAGrantWithoutReleaseOnClose() throws Exception {
    locks.acquireAsync("k", DEFAULTS.withoutReleaseOnClose());
    assertTrue(isHeldAfterClose());
  }

  @Test
  void closingReleasesAGrantThatCameAfterGetTimedOut() throws Exception {
    Lock first = rival.acquire("k");
    CompletableFuture<Lock> future = locks.acquireAsync("k", DEFAULTS);
    assertThrows(TimeoutException.class, () -> future.get(1, TimeUnit.MILLISECONDS));
    first.release();
    assertFalse(isHeldAfterClose());
  }

  private void passOn(CompletableFuture<Lock> future, String how) {
    CompletableFuture<Lock> never = new CompletableFuture<>();
    switch (how) {
      case "stage" -> future.thenRun(() -> {});
      case "minimal" -> future.minimalCompletionStage();
      case "combine" -> completedFuture(0).thenCombine(future, (zero, lock) -> lock);
      case "compose" -> completedFuture(0).thenCompose(zero -> future);
      case "allOf" -> CompletableFuture.allOf(future, completedFuture(0));
      case "anyOf" -> CompletableFuture.anyOf(future, never);
      case "polled" -> CompletableFuture.runAsync(future::isDone, this::inThread).join();
      default -> ((Lock) CompletableFuture.anyOf(future, never).join()).check();
    }
  }

  private void inThread(Runnable action) {
    new Thread(action).start();
  }

  private boolean isHeldAfterClose() throws InterruptedException {
    ((Client) locks).close(0);
    return rival.query("k").isHeld();
  }
}
