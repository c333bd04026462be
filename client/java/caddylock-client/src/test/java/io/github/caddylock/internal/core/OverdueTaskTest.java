package io.github.caddylock.internal.core;

import static io.github.caddylock.Failures.raise;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.fail;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockException;
import io.github.caddylock.LockLostException;
import io.github.caddylock.LockLostException.Reason;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockTask;
import io.github.caddylock.MultiLock;
import io.github.caddylock.internal.core.Tasks.Task;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Plays the I/O thread, which finds and interrupts the tasks of ended locks itself while threads or
 * memory are lacking. A search outside a step fires no timer and runs no callback.
 */
class OverdueTaskTest extends ScriptedFixture {
  private final Tasks tasks = network.tasks;

  OverdueTaskTest() {
    network.server = ScriptedNetwork::agree;
  }

  @Test
  void aTaskIsOverdueOnlyOnceItsLeaseIsOver() {
    assertEndsWith(LockLostException.class, DEFAULTS, lock -> assertOverdueAfterSeconds(30));
  }

  @Test
  void aTaskIsOverdueOnlyOnceItsAtMostTimeIsOver() {
    LockOptions brief = DEFAULTS.withAtMost(ofSeconds(2));
    assertEndsWith(LockLostException.class, brief, lock -> assertOverdueAfterSeconds(2));
  }

  @Test
  void aTaskThatHasReleasedItsLockIsNeverOverdue() throws Exception {
    locks.withLock(
        "k",
        DEFAULTS,
        lock -> {
          lock.release();
          pass(60_000);
          assertThat(tasks.findOverdue()).isNull();
          return null;
        });
  }

  @Test
  void aTaskIsOverdueIfOnlyItsSecondKeyIsLost() {
    LockTask<MultiLock, Void, RuntimeException> task =
        held -> {
          assertThat(findAfter(() -> core.grants.find("b", 7).lose(Reason.TAKEN, null)))
              .isNotNull();
          return null;
        };
    assertThrows(LockLostException.class, () -> locks.withLocks(List.of("a", "b"), DEFAULTS, task));
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aTaskIsOverdueOnceItsClientClosesEvenIfItsLockIsThenGivenUp(boolean givenUp) {
    Runnable close =
        () -> {
          core.close(Core.IGNORE);
          if (givenUp) {
            core.grants.find("k", 7).leaveToLease();
          }
        };
    assertEndsWith(
        LockClientClosedException.class,
        DEFAULTS,
        lock -> assertThat(findAfter(close)).isNotNull());
  }

  @Test
  void aLateReplyToARenewalDoesNotSaveAnOverdueTask() {
    assertEndsWith(
        LockLostException.class,
        DEFAULTS,
        lock -> {
          network.server = request -> null;
          pass(5000);
          List<Task> foundAtReply = new ArrayList<>();
          Outcome<Void> search = (none, failure) -> foundAtReply.add(tasks.findOverdue());
          network.run(() -> core.grants.find("k", 7).renew(60 * Timer.SECOND, search));
          Task task = assertOverdueAfterSeconds(25);
          network.server = ScriptedNetwork::agree;
          network.reply("K# 7 k");
          assertThat(foundAtReply).containsExactly(task);
          assertThat(lock.isHeld()).isFalse();
        });
  }

  /** Each step of the reactor allocates, and a full heap takes long to refuse that. */
  @Test
  void anOverdueTaskIsInterruptedWithoutAStepOfTheReactor() throws Exception {
    locks.withLock("earlier", DEFAULTS, lock -> null);
    assertEndsWith(
        LockLostException.class,
        DEFAULTS,
        lock -> {
          Task task = assertOverdueAfterSeconds(30);
          network.fault = () -> fail("the interrupt has used the reactor");
          try {
            task.interrupt();
          } finally {
            network.fault = () -> {};
          }
          assertThat(Thread.interrupted()).isTrue();
          assertThat(tasks.findOverdue()).isNull();
        });
  }

  @Test
  void anOverdueTaskInAnotherBlockIsInterruptedEvenIfMemoryRunsOut() {
    Consumer<Lock> inner =
        lock -> {
          Task task = assertOverdueAfterSeconds(2);
          network.fault = () -> raise(new OutOfMemoryError());
          try {
            assertThrows(OutOfMemoryError.class, task::interrupt);
          } finally {
            network.fault = () -> {};
          }
          assertThat(Thread.interrupted()).isTrue();
        };
    LockTask<Lock, Void, RuntimeException> outer =
        lock -> {
          assertEndsWith(LockLostException.class, DEFAULTS.withAtMost(ofSeconds(2)), inner);
          return null;
        };
    assertDoesNotThrow(() -> locks.withLock("outer", DEFAULTS, outer));
  }

  @Test
  void theCallbackDoesNotInterruptAnOverdueTaskASecondTime() {
    assertEndsWith(
        LockLostException.class,
        DEFAULTS,
        lock -> {
          assertOverdueAfterSeconds(30).interrupt();
          assertThat(Thread.interrupted()).isTrue();
          assertThat(lock.isHeld()).isFalse();
          assertThat(Thread.interrupted()).isFalse();
        });
  }

  @Test
  void anEarlierInterruptFromElsewhereOutlastsAnOverdueTask() {
    assertEndsWith(
        LockLostException.class,
        DEFAULTS,
        lock -> {
          Thread.currentThread().interrupt();
          assertOverdueAfterSeconds(30).interrupt();
        });
    assertThat(Thread.interrupted()).isTrue();
  }

  @Test
  void aTaskThatEndsAfterTheSearchIsNotInterrupted() {
    List<Task> found = new ArrayList<>();
    assertEndsWith(
        LockLostException.class, DEFAULTS, lock -> found.add(assertOverdueAfterSeconds(30)));
    found.get(0).interrupt();
    assertThat(Thread.interrupted()).isFalse();
  }

  @Test
  void aTaskThatWasFoundAtACloseKeepsItsKeyForSevenSeconds() {
    Runnable close = () -> findAfter(() -> core.close(Core.IGNORE));
    assertEndsWith(
        LockClientClosedException.class,
        DEFAULTS,
        lock -> CompletableFuture.runAsync(close, action -> new Thread(action).start()).join());
    assertThat(network.lastRequest()).isEqualTo("K 7 7 k");
  }

  private void assertEndsWith(
      Class<? extends LockException> end, LockOptions options, Consumer<Lock> body) {
    LockTask<Lock, Void, RuntimeException> task =
        lock -> {
          body.accept(lock);
          return null;
        };
    assertThrows(end, () -> locks.withLock("k", options, task));
  }

  private Task assertOverdueAfterSeconds(int seconds) {
    network.pause += seconds * Timer.SECOND - 1;
    assertThat(tasks.findOverdue()).isNull();
    network.pause++;
    Task task = tasks.findOverdue();
    assertThat(task).isNotNull();
    return task;
  }

  /** Searches before the callbacks of the event run. */
  private Task findAfter(Runnable event) {
    return network.get(
        () -> {
          event.run();
          return tasks.findOverdue();
        });
  }
}
