package io.github.caddylock;

import static java.time.Duration.ofMinutes;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.caddylock.testing.FakeLockServer;
import java.time.Duration;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

class ListeningFakeTest extends ClientContract {
  @AutoClose private final FakeLockServer server = new FakeLockServer();

  @Override
  LockClient newClient(String name) {
    return LockClient.builder()
        .addresses(server.listen())
        .name(name)
        .unavailableAfter(ofMinutes(1))
        .build();
  }

  @Test
  void theControlsOfTheFakeReachTheClientsOfItsPort() throws Exception {
    Lock lock = locks.acquire("k", LONG);
    assertThat(server.client().tryAcquire("k")).isEmpty();
    server.forceRelease("k");
    assertThrows(LockLostException.class, lock::close);

    server.setReachable(false);
    try (LockClient hasty =
        LockClient.builder().addresses(server.listen()).unavailableAfter(Duration.ZERO).build()) {
      assertThrows(LockUnavailableException.class, () -> hasty.query("k"));
    }
    server.setReachable(true);
    assertThat(locks.tryAcquire("k")).isPresent();
  }
}
