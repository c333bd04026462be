package io.github.caddylock.internal.net;

import static io.github.caddylock.Failures.raise;
import static java.time.Duration.ofMinutes;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockUnavailableException;
import io.github.caddylock.TestLogger;
import io.github.caddylock.internal.Client;
import io.github.caddylock.internal.config.ClientId;
import io.github.caddylock.internal.config.Reloading;
import io.github.caddylock.internal.config.Settings;
import io.github.caddylock.internal.core.Reactor;
import io.github.caddylock.testing.FakeLockServer;
import java.util.List;
import java.util.concurrent.Future;
import java.util.function.Supplier;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** A client as its builder puts it together, whose steps or dials fail. */
@Timeout(120)
class NetworkClientTest {
  @AutoClose private final FakeLockServer server = new FakeLockServer();

  @Test
  void aLackOfMemoryFailsAWaitingAcquireAndTheClientServesAgain() throws Exception {
    server.client().acquire("taken");
    try (LockClient locks =
        LockClient.builder()
            .addresses(server.listen())
            .unavailableAfter(ofMinutes(1))
            .logger(new TestLogger(message -> {}))
            .build()) {
      Future<Lock> waiting = locks.acquireAsync("taken", LockOptions.defaults().withWaitForever());
      Reactor reactor = (Reactor) Internals.get(locks, "reactor");
      assertThrows(OutOfMemoryError.class, () -> reactor.run(() -> raise(new OutOfMemoryError())));
      assertThatThrownBy(waiting::get).cause().hasMessageContaining("ran out of memory");
      assertThat(locks.holder("taken")).isPresent();
    }
  }

  static List<Throwable> endsOfADial() {
    return List.of(new SecurityException("no files"), new NoClassDefFoundError("a/Provider"));
  }

  @ParameterizedTest
  @MethodSource("endsOfADial")
  void theErrorNamesAnExceptionThatEndsADial(Throwable failure) {
    Reloading<String> token = Reloading.fixed("");
    Internals.set(token, "loader", (Supplier<String>) () -> raise(failure));
    long minute = ofMinutes(1).toNanos();
    Settings settings =
        new Settings(
            List.of(server.listen()),
            ClientId.create("test", ""),
            token,
            minute,
            minute,
            minute,
            1,
            null);

    try (LockClient locks = Client.open(settings, null, new TestLogger(message -> {}), false)) {
      assertThatThrownBy(() -> locks.acquire("k"))
          .isInstanceOf(LockUnavailableException.class)
          .hasMessageContaining("the dial ended with " + failure)
          .rootCause()
          .isSameAs(failure);
    }
  }
}
