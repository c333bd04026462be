package io.github.caddylock.internal.core;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.caddylock.Lock;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class HookTest extends ScriptedFixture {
  private final List<String> events = new ArrayList<>();

  HookTest() {
    hook =
        event ->
            events.add(
                "%s %s %s %s"
                    .formatted(
                        event.kind(),
                        event.token(),
                        event.duration().toMillis(),
                        event.error() == null ? "ok" : event.error().getClass().getSimpleName()));
  }

  @Test
  void eachStepOfALockIsReportedWithItsDuration() {
    Lock lock = grantedAfter(1000, DEFAULTS).join();
    pass(9020);
    network.reply("K# 7 k");
    lock.releaseAsync();
    pass(30);
    network.reply("R# 7 k");
    assertThat(events)
        .containsExactly("ACQUIRE 7 1000 ok", "RENEW 7 20 ok", "HOLD 7 9020 ok", "RELEASE 7 30 ok");
  }

  @Test
  void aLossAndATimeoutAreErrors() {
    grantedAfter(0, DEFAULTS);
    pass(10_000);
    network.reply("E# K taken k");
    locks.acquireAsync("k", DEFAULTS.withoutHolderLookup());
    network.reply("T# k");
    assertThat(events)
        .containsExactly(
            "ACQUIRE 7 0 ok",
            "RENEW 7 0 LockLostException",
            "HOLD 7 10000 LockLostException",
            "ACQUIRE 0 0 LockTimeoutException");
  }

  @Test
  void aFailingHookIsLoggedAndHarmsNoLock() {
    hook =
        event -> {
          throw new AssertionError("broken");
        };
    assertTrue(grantedAfter(0, DEFAULTS).join().isHeld());
    assertThat(network.warnings).singleElement().asString().contains("broken");
  }

  @Test
  void aFailingHookHarmsNoLockIfItsMessageRunsOutOfMemory() {
    hook =
        event -> {
          network.fault =
              () -> {
                network.fault = () -> {};
                throw new OutOfMemoryError();
              };
          throw new AssertionError("broken");
        };
    assertThat(grantedAfter(0, DEFAULTS)).isCompletedWithValueMatching(Lock::isHeld);
  }
}
