package io.github.caddylock.shedlock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.caddylock.LockClient;
import io.github.caddylock.LockUnavailableException;
import io.github.caddylock.testserver.TestServer;
import java.time.Duration;
import java.util.concurrent.FutureTask;
import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;
import net.javacrumbs.shedlock.core.LockExtender;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(120)
class FailureTest extends VirtualTimeFixture {
  @Test
  void timesAboveMaxLeaseAreRefusedAndChangeNothing() throws Exception {
    try (TestServer strict = TestServer.start("-max-lease", "1h");
        LockClient real = LockClient.connect(strict.address())) {
      var limited = new CaddylockLockProvider(real);
      for (int atLeast : new int[] {0, 120}) {
        assertThatThrownBy(() -> limited.lock(config("job", 120, atLeast)))
            .isInstanceOf(LockException.class)
            .hasMessageContainingAll("\"job\"", "lockAtMostFor of PT2H", "max_lease");
      }
      SimpleLock lock = limited.lock(config("job", 60, 0)).orElseThrow();
      assertThatThrownBy(() -> lock.extend(Duration.ofHours(3), Duration.ZERO))
          .hasMessageContaining("lockAtMostFor of PT3H");
      assertThat(real.query("shedlock/job").isHeld()).isTrue();
      lock.unlock();
      assertThat(real.query("shedlock/job").isHeld()).isFalse();
    }
  }

  @Test
  void badInputIsNamed() {
    assertThatIllegalArgumentException()
        .isThrownBy(() -> lockJob(0, 0))
        .withMessageContaining("lockAtMostFor");
    assertThatIllegalArgumentException()
        .isThrownBy(() -> provider.lock(config("a\nb", 1, 0)))
        .withMessageContaining("key");
  }

  @Test
  void outageDoesNotLookLikeAHeldLock() {
    server.setReachable(false);
    assertThatThrownBy(() -> lockJob(10, 0))
        .isInstanceOf(LockException.class)
        .hasCauseInstanceOf(LockUnavailableException.class);
  }

  @Test
  void unlockDuringAnOutageOnlyWarns() {
    SimpleLock lock = lockJob(10, 0);
    server.setReachable(false);
    lock.unlock();
    assertThat(warnings).singleElement().asString().contains("cannot release", "no lock server");
  }

  @Test
  void extensionOutlastsAnOutage() throws Exception {
    SimpleLock lock = lockJob(10, 0);
    server.setReachable(false);
    var extension = new FutureTask<>(() -> lock.extend(Duration.ofMinutes(20), Duration.ZERO));
    awaitPause(extension);
    server.setReachable(true);
    assertThat(extension.get()).isPresent();
    assertThat(jobLeaseLeft()).hasMinutes(20);
  }

  @Test
  void extensionGivesUpAtTheEndOfTheLease() {
    SimpleLock lock = lockJob(10, 0);
    moveWallClock(10);
    server.setReachable(false);
    assertThatThrownBy(() -> lock.extend(Duration.ofMinutes(1), Duration.ZERO))
        .hasCauseInstanceOf(LockUnavailableException.class);
    assertThat(warnings).singleElement().asString().contains("cannot extend");
  }

  @Test
  void overdueTaskKeepsItsExceptionAndLeavesItsSuccessorAlone() throws Exception {
    Runnable task =
        () -> {
          advance(2);
          lockJob(30, 0);
          LockExtender.extendActiveLock(Duration.ofMinutes(1), Duration.ZERO);
        };
    var executor = new DefaultLockingTaskExecutor(provider);
    assertThatThrownBy(() -> executor.executeWithLock(task, config("job", 1, 0)))
        .isInstanceOf(LockExtender.LockCanNotBeExtendedException.class);
    assertThat(jobLeaseLeft()).hasMinutes(30);
    assertThat(warnings).singleElement().asString().contains("overlapped", "PT1M");
  }

  @Test
  void closingTheClientDoesNotFreeARunningTasksKey() throws Exception {
    SimpleLock lock = lockJob(10, 0);
    client.close();
    assertThat(jobLeaseLeft()).hasMinutes(10);
    lock.unlock();
    assertThat(warnings).singleElement().asString().contains("cannot release", "closed");
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 5})
  void closingTheClientWaitsForTheUnlockOfATask(int atLeast) throws Exception {
    SimpleLock lock = lockJob(10, atLeast);
    var closing = new FutureTask<>(client::close, null);
    awaitPause(closing);
    assertThat(jobLeaseLeft()).hasMinutes(10);
    lock.unlock();
    closing.get();
    assertThat(jobLeaseLeft()).hasMinutes(atLeast);
    assertThat(warnings).isEmpty();
  }

  /** Starts the task on a thread, and returns once that waits or the task has ended. */
  private static void awaitPause(FutureTask<?> task) throws InterruptedException {
    Thread thread = new Thread(task);
    thread.start();
    while (thread.getState() != Thread.State.TIMED_WAITING && !task.isDone()) {
      Thread.sleep(1);
    }
  }

  @Test
  void interruptedThreadUnlocksButDoesNotLock() throws Exception {
    SimpleLock lock = lockJob(10, 0);
    Thread.currentThread().interrupt();
    lock.unlock();
    assertThatThrownBy(() -> lockJob(10, 0)).hasCauseInstanceOf(InterruptedException.class);
    assertThat(Thread.interrupted()).isTrue();
    assertThat(jobLeaseLeft()).isZero();
  }

  @Test
  void aTaskCanExtendItsLockWhileCloseWaits() throws Exception {
    SimpleLock lock = lockJob(10, 0);
    var closing = new FutureTask<>(client::close, null);
    awaitPause(closing);
    SimpleLock extended = lock.extend(Duration.ofMinutes(20), Duration.ZERO).orElseThrow();
    assertThat(jobLeaseLeft()).hasMinutes(20);
    extended.unlock();
    closing.get();
    assertThat(jobLeaseLeft()).isZero();
    assertThat(warnings).isEmpty();
  }
}
