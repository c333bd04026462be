package io.github.caddylock.internal.core;

import static io.github.caddylock.Eventually.assertSoon;
import static io.github.caddylock.internal.core.Timer.NEVER;
import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;

import io.github.caddylock.Lock;
import io.github.caddylock.LockLostException;
import io.github.caddylock.LockOptions;
import io.github.caddylock.MultiLock;
import io.github.caddylock.internal.Client;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.function.ThrowingConsumer;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Lets memory run out at each point of a call in turn. The call must end, and the client must not
 * go on renewing a lock that its caller cannot release.
 */
@Timeout(120)
class FailedCallTest {
  /** A lock that never reached its caller must not stay locked for its at-least time. */
  private static final LockOptions SCHEDULED =
      LockOptions.defaults().withAtLeast(ofSeconds(20)).withAtMost(ofMinutes(60));

  @Test
  void anAcquireThatThrowsLeavesNoLock() {
    atEachPoint(run -> run.assertNoLockIfItFails(() -> run.locks.acquire("k", SCHEDULED)));
  }

  @Test
  void anAsyncAcquireThatThrowsLeavesNoLock() {
    atEachPoint(run -> run.assertNoLockIfItFails(() -> run.locks.acquireAsync("k", SCHEDULED)));
  }

  @Test
  void anAsyncAcquireWhoseReplyFailsEndsAndLeavesNoLock() {
    atEachPoint(
        run -> {
          run.network.server = request -> null;
          Future<Lock> call = run.locks.acquireAsync("k", SCHEDULED);
          run.failAndRecover(() -> run.answer("A# 7 k"));
          run.assertNoLockIfItFailed(call);
        });
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aWaitingAcquireWhoseReplyFailsEndsAndLeavesNoLock(boolean interrupted) {
    atEachPoint(
        run -> {
          Future<Lock> call = run.startUntilRequest(() -> run.locks.acquire("k", SCHEDULED));
          if (run.fails(() -> run.answer("A# 7 k")) && interrupted) {
            run.caller.interrupt();
          }
          run.recover();
          run.assertNoLockIfItFailed(call);
        });
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aReleaseOfTwoKeysThatThrowsLeavesNoLockAndIsNoLoss(boolean async) {
    atEachPoint(
        run -> {
          MultiLock held = run.locks.acquireAll(List.of("a", "b"), LockOptions.defaults());
          List<LockLostException> losses = new ArrayList<>();
          held.onLost(losses::add);
          run.failAndRecover(async ? held::releaseAsync : held::release);
          run.assertNoLock();
          assertThat(losses).isEmpty();
        });
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aReleaseWhoseReplyFailsEnds(boolean async) {
    atEachPoint(
        run -> {
          Lock lock = run.locks.acquire("k");
          Future<?> call =
              run.startUntilRequest(
                  async ? () -> lock.releaseAsync().get() : Executors.callable(lock::release));
          run.failAndRecover(() -> run.answer("R# 7 k"));
          assertSoon("the release ends", call::isDone);
        });
  }

  @Test
  void aScheduledBlockThatThrowsLeavesNoLock() {
    atEachPoint(
        run -> {
          Executable block = () -> run.locks.withLock("k", SCHEDULED, lock -> null);
          Future<?> call = run.start(() -> run.fails(block));
          assertSoon("the block ends", () -> run.serveUntil(call));
          call.get();
          run.recover();
          run.assertNoLock();
        });
  }

  @Test
  void aCloseThatFailsStillTellsTheHolderOnce() {
    atEachPoint(
        run -> {
          List<LockLostException> losses = new ArrayList<>();
          run.locks.acquire("k").onLost(losses::add);
          run.failAndRecover(() -> run.network.run(() -> run.core.close(Core.IGNORE)));
          assertThat(losses).hasSize(1);
        });
  }

  @Test
  void aCloseThatWaitsForWorkEndsIfItsTimeoutFails() {
    atEachPoint(
        run -> {
          Lock lock = run.locks.acquire("k");
          Future<?> call = run.start(Executors.callable(() -> ((Client) run.locks).close(NEVER)));
          assertSoon("the client closes", () -> !lock.isHeld());
          run.pass(4999);
          run.failAndRecover(() -> run.network.advance(Timer.MILLISECOND));
          run.pass(10_000);
          assertSoon("the close ends", call::isDone);
        });
  }

  private static void atEachPoint(ThrowingConsumer<Run> story) {
    Run run;
    int point = 0;
    do {
      run = new Run(++point);
      try {
        story.accept(run);
      } catch (Throwable failure) {
        throw new AssertionError("with an error at point " + point, failure);
      }
    } while (run.pointsLeft <= 0);
    assertThat(point).isGreaterThan(1);
  }

  /** A new client, and the point at which its memory runs out. */
  private static final class Run extends ScriptedFixture {
    private int pointsLeft;
    private Thread caller;

    Run(int point) {
      pointsLeft = point;
      open();
      network.server = ScriptedNetwork::agree;
    }

    /** Runs the action with the error, and reports whether it threw that. */
    boolean fails(Executable action) {
      Thread tester = Thread.currentThread();
      network.fault =
          () -> {
            if (Thread.currentThread() == tester && --pointsLeft == 0) {
              throw new OutOfMemoryError();
            }
          };
      try {
        action.execute();
        assertThat(pointsLeft).as("the points left in a call that has not thrown").isPositive();
        return false;
      } catch (OutOfMemoryError expected) {
        return true;
      } catch (Throwable other) {
        throw new AssertionError("the call has not thrown the error", other);
      } finally {
        network.fault = () -> {};
      }
    }

    void recover() {
      if (network.damaged) {
        network.damaged = false;
        network.run(core::recover);
      }
    }

    /** Plays the I/O thread if the caller waits for it, and reports whether the call has ended. */
    boolean serveUntil(Future<?> call) {
      if (LockSupport.getBlocker(caller) != null) {
        recover();
        pass(100);
      }
      return call.isDone();
    }

    void failAndRecover(Executable action) {
      fails(action);
      recover();
    }

    <T> Future<T> start(Callable<T> call) {
      FutureTask<T> task = new FutureTask<>(call);
      caller = new Thread(task);
      caller.setDaemon(true);
      caller.start();
      return task;
    }

    /** Starts a call on another thread, and leaves its request unanswered. */
    <T> Future<T> startUntilRequest(Callable<T> call) {
      network.server = request -> null;
      network.requests.clear();
      Future<T> future = start(call);
      assertSoon("the request is sent", () -> !network.get(network.requests::isEmpty));
      return future;
    }

    void answer(String reply) {
      network.server = ScriptedNetwork::agree;
      network.reply(reply);
    }

    void assertNoLockIfItFails(Executable acquire) {
      if (fails(acquire)) {
        recover();
        assertReleasedWithoutAtLeastTime();
      }
    }

    void assertNoLockIfItFailed(Future<Lock> acquire) throws InterruptedException {
      assertSoon("the acquire ends", acquire::isDone);
      try {
        assertThat(acquire.get().isHeld()).isTrue();
      } catch (ExecutionException failed) {
        assertReleasedWithoutAtLeastTime();
      }
    }

    void assertNoLock() {
      pass(15_000);
      assertThat(core.grants.all()).isEmpty();
    }

    private void assertReleasedWithoutAtLeastTime() {
      boolean leftBehind = !network.get(core.grants::all).isEmpty();
      assertNoLock();
      if (leftBehind) {
        assertThat(network.requests).contains("R 7 k");
      }
    }
  }
}
