package io.github.caddylock.internal.core;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.caddylock.Held;
import io.github.caddylock.Lock;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockTask;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class JobOutcomeTest extends ScriptedFixture {
  private static final LockOptions SCHEDULED = DEFAULTS.withAtLeast(Duration.ofMinutes(1));

  @BeforeEach
  void answerEveryRequest() {
    network.server = request -> request.charAt(0) + "# 7 k";
  }

  @Test
  void aTaskThatThrowsAnErrorHasFailed() {
    LockTask<Lock, Object, RuntimeException> task =
        lock -> {
          throw new StackOverflowError();
        };
    assertThrows(StackOverflowError.class, () -> locks.withLock("k", SCHEDULED, task));
    assertThat(network.lastRequest()).isEqualTo("K+final+outcome=failed 7 60 k");
  }

  @Test
  void aReturnedStageDecidesTheOutcomeWhenItCompletes() throws Exception {
    locks.withLock("k", SCHEDULED, lock -> new CompletableFuture<>()).complete(null);
    assertThat(network.lastRequest()).isEqualTo("K+final+outcome=ok 7 60 k");

    locks.withLock("k", SCHEDULED, lock -> new CompletableFuture<>()).cancel(false);
    assertThat(network.lastRequest()).isEqualTo("K+final+outcome=failed 7 60 k");
  }

  @Test
  void aReturnedFutureThatHasFailedIsNoSuccess() throws Exception {
    FutureTask<Integer> failed = new FutureTask<>(() -> Integer.parseInt("none"));
    failed.run();
    locks.withLock("k", SCHEDULED, lock -> failed);
    assertThat(network.lastRequest()).isEqualTo("K+final+outcome=failed 7 60 k");
  }

  @Test
  void aReleaseByTheHolderReportsNothing() throws Exception {
    locks.acquire("k", SCHEDULED).close();
    locks.withLock("k", SCHEDULED, Held::releaseAsync);
    assertThat(network.requests)
        .contains("K+final 7 60 k")
        .noneMatch(line -> line.contains("outcome"));
  }
}
