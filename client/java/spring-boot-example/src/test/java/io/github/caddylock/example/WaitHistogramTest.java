package io.github.caddylock.example;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.caddylock.LockClient;
import io.github.caddylock.LockEvent;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockTimeoutException;
import io.github.caddylock.testing.FakeLockServer;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A hook that records a histogram of waits with Micrometer. */
@Timeout(120)
class WaitHistogramTest {
  private final MeterRegistry registry = new SimpleMeterRegistry();

  private void recordWait(LockEvent event) {
    if (event.kind() == LockEvent.Kind.ACQUIRE) {
      Timer.builder("lock.wait")
          .tag("result", result(event)) // A tag for the key could create too many series.
          .publishPercentileHistogram()
          .register(registry)
          .record(event.duration());
    }
  }

  private static String result(LockEvent event) {
    if (event.error() instanceof LockTimeoutException) {
      return "held"; // A skipped try is not an error.
    }
    return event.error() == null ? "granted" : "error";
  }

  @Test
  void eachAcquireRecordsItsWait() throws Exception {
    var builder =
        LockClient.builder().hook(this::recordWait).unavailableAfter(Duration.ofMinutes(1));
    try (FakeLockServer server = new FakeLockServer();
        LockClient locks = builder.addresses(server.listen()).build()) {
      locks.acquire("report").close();
      server.client().acquire("report");
      locks.tryAcquire("report");
      locks.tryAcquire("report", LockOptions.defaults().withWait(Duration.ofMillis(100)));
    }

    assertThat(registry.timer("lock.wait", "result", "granted").count()).isEqualTo(1);
    Timer held = registry.timer("lock.wait", "result", "held");
    assertThat(held.count()).isEqualTo(2);
    assertThat(held.totalTime(TimeUnit.MILLISECONDS)).isPositive();
  }
}
