package io.github.caddylock.internal.core;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.caddylock.Lock;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class SlowHandshakeTest extends ScriptedFixture {
  SlowHandshakeTest() {
    network.dialTime = 8 * Timer.SECOND;
  }

  @Test
  void aDialThatComputesBeyondItsTimeoutSucceedsWithoutSpares() {
    network.ownTime = age -> age;
    CompletableFuture<Lock> lock = locks.acquireAsync("k", DEFAULTS);
    pass(8000);
    assertThat(lock).isNotDone();
    network.reply("A# 7 k");
    assertThat(lock).isCompleted();
    assertThat(network.dials).filteredOn(dial -> dial.startsWith("a:1")).containsExactly("a:1@0");
  }

  @Test
  void aSilentDialFailsAtTheTimeout() {
    assertUnavailableAfter(5000);
  }

  @Test
  void onlyTheClientsOwnTimeIsAddedToTheTimeout() {
    network.ownTime = age -> Math.min(age, 2 * Timer.SECOND);
    assertUnavailableAfter(7000);
  }

  @Test
  void anOverdueDialFailsAsSoonAsTheServerIsSilent() {
    network.ownTime = age -> age < 6 * Timer.SECOND ? age : 0;
    assertUnavailableAfter(6000);
  }

  @Test
  void aHandshakeThatIsTooSlowForTheServerIsRepeated() {
    network.ownTime = age -> age;
    CompletableFuture<Lock> lock = locks.acquireAsync("k", DEFAULTS);
    pass(7000);
    network.reset();
    pass(8000);
    assertThat(lock).isNotDone();
    network.reply("A# 7 k");
    assertThat(lock).isCompleted();
  }

  @Test
  void aSecondHandshakeThatIsTooSlowIsReported() {
    network.ownTime = age -> age;
    CompletableFuture<Lock> lock = locks.acquireAsync("k", DEFAULTS);
    pass(7000);
    network.reset();
    pass(7000);
    assertThat(lock).isNotDone();
    network.reset();
    pass(200);
    assertThatThrownBy(() -> lock.getNow(null)).hasMessageContaining("a:1: reset");
  }

  @Test
  void aRoundThatTheServerLeavesUnansweredIsFollowedByOneDial() {
    network.awaitsHandshake = age -> true;
    assertThat(sparesOfSecondRound()).isZero();
  }

  @Test
  void aRoundThatReachesTheServerLateIsFollowedBySpares() {
    network.awaitsHandshake = age -> age > 4 * Timer.SECOND;
    assertThat(sparesOfSecondRound()).isEqualTo(2);
  }

  @Test
  void aRoundInWhichTheJvmPausesIsFollowedBySpares() {
    network.awaitsHandshake = age -> true;
    locks.acquireAsync("first", DEFAULTS);
    network.pause = 6 * Timer.SECOND;
    assertThat(sparesOfNextRound()).isEqualTo(2);
  }

  @Test
  void aRoundForWhichNoCallHasWaitedIsFollowedBySpares() {
    network.awaitsHandshake = age -> true;
    pass(4999);
    assertThat(sparesOfNextRound()).isEqualTo(2);
  }

  private long sparesOfSecondRound() {
    locks.acquireAsync("first", DEFAULTS);
    pass(4999);
    return sparesOfNextRound();
  }

  private long sparesOfNextRound() {
    pass(1);
    network.dials.clear();
    locks.acquireAsync("k", DEFAULTS);
    for (int step = 0; step < 49; step++) {
      pass(100); // After a pause, the clock no longer stops at each timer.
    }
    return network.dials.stream().filter(dial -> dial.startsWith("a:1")).count();
  }

  private void assertUnavailableAfter(long millis) {
    CompletableFuture<Lock> lock = locks.acquireAsync("k", DEFAULTS);
    pass(millis - 1);
    assertThat(lock).isNotDone();
    pass(1);
    assertThatThrownBy(() -> lock.getNow(null))
        .hasMessageContaining("a:1: no connection within 5 s");
  }
}
