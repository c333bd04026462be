package io.github.caddylock.internal.core;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.internal.Client;
import io.github.caddylock.internal.config.ClientId;
import io.github.caddylock.internal.config.Reloading;
import io.github.caddylock.internal.config.Settings;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class SlowLookupTest {
  private static final long PAST_SILENT_NAME_SERVER = 5010;
  private static final long NEVER = 3_600_000;
  private static final String LOOKUP_FAILED = "timed out looking up the host's name";

  private final ScriptedNetwork network = new ScriptedNetwork();
  private boolean dialTimeoutSet;
  private boolean unavailableAfterSet;
  private LockClient locks;

  @Test
  void theFirstCallOutlastsASlowLookup() {
    CompletableFuture<Lock> lock = acquire(PAST_SILENT_NAME_SERVER, PAST_SILENT_NAME_SERVER);
    pass(PAST_SILENT_NAME_SERVER);
    network.reply("A# 7 k");
    assertThat(lock).isCompleted();
  }

  @Test
  void withoutANameServerTheErrorNamesTheLookup() {
    assertFails(acquire(NEVER, NEVER), 8000, LOOKUP_FAILED);
  }

  @Test
  void aSilentServerGetsMoreTimeAfterASlowLookup() {
    assertFails(acquire(2000, NEVER), 8000, "no connection within 8 s");
  }

  @Test
  void aSilentServerGetsNoMoreTimeAfterAQuickLookup() {
    assertFails(acquire(900, NEVER), 5000, "no connection within 5 s");
  }

  @Test
  void aDialTimeoutThatTheProgramSetIsNotExtended() {
    dialTimeoutSet = true;
    assertFails(acquire(NEVER, NEVER), 5000, LOOKUP_FAILED);
  }

  @Test
  void aSearchThatTheProgramLimitedEndsOnTimeAndTheDialGoesOn() {
    unavailableAfterSet = true;
    assertFails(acquire(PAST_SILENT_NAME_SERVER, PAST_SILENT_NAME_SERVER), 5000, LOOKUP_FAILED);
    pass(10);
    CompletableFuture<Lock> next = locks.acquireAsync("k", ScriptedFixture.DEFAULTS);
    network.reply("A# 7 k");
    assertThat(next).isCompleted();
  }

  /** Makes the first call of a new client. The time of a dial includes its lookup. */
  private CompletableFuture<Lock> acquire(long lookupMillis, long dialMillis) {
    network.hellos.put("a:1", "active - 5");
    network.lookupTime = lookupMillis * Timer.MILLISECOND;
    network.dialTime = dialMillis * Timer.MILLISECOND;
    long five = 5 * Timer.SECOND;
    Settings settings =
        new Settings(
            List.of("a:1"),
            ClientId.create("test", ""),
            Reloading.fixed(""),
            five,
            five,
            five,
            five,
            null,
            dialTimeoutSet,
            unavailableAfterSet,
            false,
            false);
    Core core = network.get(() -> new Core(network, settings));
    locks = new Client(network, core, "test", () -> {});
    return locks.acquireAsync("k", ScriptedFixture.DEFAULTS);
  }

  private void assertFails(CompletableFuture<Lock> lock, long millis, String text) {
    pass(millis - 1);
    assertThat(lock).isNotDone();
    pass(1);
    assertThatThrownBy(() -> lock.getNow(null)).hasMessageContaining("a:1: " + text);
  }

  private void pass(long millis) {
    network.advance(millis * Timer.MILLISECOND);
  }
}
