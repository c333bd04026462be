package io.github.caddylock.internal.core;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.caddylock.Lock;
import io.github.caddylock.LockLostException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Repeats one story, and lets memory run out at each of its points in turn. */
@Timeout(120)
class RecoveryTest {
  @ParameterizedTest
  @ValueSource(ints = {1, 3})
  void afterErrorsAtAnyPointEveryCallEndsAndTheHolderIsToldOnce(int errors) {
    int point = 0;
    Story story;
    do {
      story = new Story(++point, errors);
      try {
        story.play();
      } catch (AssertionError | RuntimeException failure) {
        throw new AssertionError("with an error at point " + point, failure);
      }
    } while (story.points >= point);
    assertThat(point).isGreaterThan(100);
  }

  @Test
  void aCallersStackOverflowCausesNoRecovery() {
    ScriptedNetwork network = new ScriptedNetwork();
    Runnable overflow =
        () -> {
          throw new StackOverflowError();
        };
    assertThrows(StackOverflowError.class, () -> network.run(overflow));
    assertThat(network.damaged).isFalse();
  }

  private static final class Story extends ScriptedFixture {
    private final List<CompletableFuture<?>> calls = new ArrayList<>();
    private final List<LockLostException> losses = new ArrayList<>();
    private final Runnable fault;
    private int points;

    Story(int first, int errors) {
      fault =
          () -> {
            if (++points >= first && points < first + errors && isOutsideDial()) {
              throw new OutOfMemoryError();
            }
          };
    }

    void play() {
      open();
      network.server = Story::answer;
      Lock held = locks.acquireAsync("held", DEFAULTS).join();
      held.onLost(losses::add);
      network.fault = fault;

      step(() -> calls.add(locks.acquireAsync("brief", DEFAULTS).thenCompose(Lock::releaseAsync)));
      passSeconds(11);
      step(network::reset);
      passSeconds(40);
      assertThat(calls).allMatch(CompletableFuture::isDone);
      assertThat(losses).isEmpty();
      assertThat(core.grants.all()).extracting(Grant::key).containsExactly("held");

      network.server = request -> null;
      passSeconds(30);
      assertThat(losses).hasSize(1);

      network.fault = () -> {};
      network.server = Story::answer;
      CompletableFuture<Lock> later = locks.acquireAsync("later", DEFAULTS);
      passSeconds(5);
      assertThat(later).isCompleted();
      later.join().release();
      closingLeavesNoTimerOrConnectionAfterFiveSeconds();
    }

    private void passSeconds(int seconds) {
      long end = now() + seconds * Timer.SECOND;
      while (now() < end) {
        step(() -> network.advance(end - now()));
      }
    }

    private long now() {
      Runnable armed = network.fault;
      network.fault = () -> {};
      long now = network.now();
      network.fault = armed;
      return now;
    }

    /** Does what the I/O thread does after an error. */
    private void step(Runnable action) {
      try {
        action.run();
      } catch (OutOfMemoryError full) {
        assertThat(network.damaged).isTrue();
      }
      if (network.damaged) {
        network.damaged = false;
        step(() -> network.run(core::recover));
      }
    }

    /** Leaves out the scripted dial, which can fail half done, unlike the real one. */
    private static boolean isOutsideDial() {
      return StackWalker.getInstance()
          .walk(
              frames ->
                  frames.noneMatch(
                      frame ->
                          frame.getClassName().endsWith("ScriptedNetwork")
                              && frame.getMethodName().equals("dial")));
    }

    private static String answer(String request) {
      String key = request.substring(request.lastIndexOf(' ') + 1);
      return request.startsWith("X") ? null : request.charAt(0) + "# 7 " + key;
    }
  }
}
