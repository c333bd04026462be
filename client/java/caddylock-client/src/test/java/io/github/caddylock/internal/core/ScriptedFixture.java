package io.github.caddylock.internal.core;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockEvent;
import io.github.caddylock.LockOptions;
import io.github.caddylock.internal.Client;
import io.github.caddylock.internal.config.ClientId;
import io.github.caddylock.internal.config.Reloading;
import io.github.caddylock.internal.config.Settings;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;

/** A client of two addresses on a scripted network. Only the first is reachable. */
@Timeout(120)
abstract class ScriptedFixture {
  static final LockOptions DEFAULTS = LockOptions.defaults();

  final ScriptedNetwork network = new ScriptedNetwork();
  Consumer<LockEvent> hook = event -> {};
  Core core;
  LockClient locks;

  @BeforeEach
  void open() {
    network.hellos.put("a:1", "active - 5");
    long five = 5 * Timer.SECOND;
    Settings settings =
        new Settings(
            List.of("a:1", "b:1"),
            ClientId.create("test", ""),
            Reloading.fixed(""),
            five,
            1000 * five,
            five,
            five,
            event -> hook.accept(event));
    core = network.get(() -> new Core(network, settings));
    locks = new Client(network, core, "test", () -> {});
  }

  @AfterEach
  void closingLeavesNoTimerOrConnectionAfterFiveSeconds() {
    network.run(() -> core.exit(false, Core.IGNORE)); // An exiting client would renew on.
    CompletableFuture<Void> closed = new CompletableFuture<>();
    network.run(() -> core.close((none, failure) -> closed.complete(null)));
    pass(5000);
    assertThat(closed).isDone();
    assertThat(network.timers).isEmpty();
    assertThat(network.peers).isEmpty();
  }

  CompletableFuture<Lock> grantedAfter(long millis, LockOptions options) {
    CompletableFuture<Lock> future = locks.acquireAsync("k", options);
    pass(millis);
    network.reply("A# 7 k");
    return future;
  }

  void exitAndConfirmRenewals(int seconds) {
    network.run(() -> core.exit(true, Core.IGNORE));
    for (int i = 0; i < seconds * 10; i++) {
      network.reply("K# 7 k");
      pass(100);
    }
  }

  void pass(long millis) {
    network.advance(millis * Timer.MILLISECOND);
  }
}
