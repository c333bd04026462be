package io.github.caddylock.shedlock;

import io.github.caddylock.LockClient;
import io.github.caddylock.testing.FakeLockServer;
import java.time.Clock;
import java.time.Duration;
import java.time.ZoneOffset;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Logger;
import java.util.logging.SimpleFormatter;
import net.javacrumbs.shedlock.core.ClockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;

/** A provider on a fake server whose time moves together with ShedLock's clock. */
abstract class VirtualTimeFixture {
  private static final Logger LOG = Logger.getLogger(CaddylockLockProvider.class.getName());

  final FakeLockServer server = new FakeLockServer();
  final LockClient client = server.client();
  final CaddylockLockProvider provider = new CaddylockLockProvider(client);
  final List<String> warnings = new CopyOnWriteArrayList<>();

  @BeforeEach
  void stopClockAndCaptureLog() {
    moveWallClock(0);
    LOG.setFilter(
        entry -> {
          warnings.add(new SimpleFormatter().formatMessage(entry));
          return false;
        });
  }

  @AfterEach
  void restore() {
    ClockProvider.setClock(Clock.systemUTC());
    LOG.setFilter(null);
    server.close();
  }

  static void moveWallClock(int minutes) {
    ClockProvider.setClock(
        Clock.fixed(ClockProvider.now().plus(Duration.ofMinutes(minutes)), ZoneOffset.UTC));
  }

  static LockConfiguration config(String name, int atMostMinutes, int atLeastMinutes) {
    return new LockConfiguration(
        ClockProvider.now(),
        name,
        Duration.ofMinutes(atMostMinutes),
        Duration.ofMinutes(atLeastMinutes));
  }

  void advance(int minutes) {
    moveWallClock(minutes);
    server.advance(Duration.ofMinutes(minutes));
  }

  SimpleLock lockJob(int atMostMinutes, int atLeastMinutes) {
    return provider.lock(config("job", atMostMinutes, atLeastMinutes)).orElseThrow();
  }

  Duration jobLeaseLeft() throws InterruptedException {
    try (LockClient observer = server.client()) {
      return observer.query("shedlock/job").leaseLeft();
    }
  }
}
