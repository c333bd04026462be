package io.github.caddylock.internal.net;

import static io.github.caddylock.Failures.raise;
import static java.time.Duration.ofMinutes;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import io.github.caddylock.TestLogger;
import io.github.caddylock.internal.core.Reactor;
import io.github.caddylock.testing.FakeLockServer;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A client as its builder puts it together, after a step has run out of memory. */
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
}
