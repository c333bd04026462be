package io.github.caddylock;

import static io.github.caddylock.Failures.raise;
import static java.time.Duration.ofMinutes;
import static org.assertj.core.api.Assertions.assertThat;

import io.github.caddylock.testing.FakeLockServer;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

@Timeout(120)
class BuilderLogTest {
  @AutoClose private final FakeLockServer server = new FakeLockServer();

  @ParameterizedTest
  @MethodSource(Failures.UNCHECKED)
  void aLogThatFailsOnTheWarningOfARepeatedAddressStopsNoBuild(Throwable failure) throws Exception {
    List<String> warnings = new CopyOnWriteArrayList<>();
    Thread builder = Thread.currentThread();
    Consumer<String> broken =
        message -> {
          if (Thread.currentThread() == builder) {
            warnings.add(message);
            raise(failure);
          }
        };
    String address = server.listen();
    try (LockClient locks =
        LockClient.builder()
            .addresses(address, address)
            .unavailableAfter(ofMinutes(1))
            .logger(new TestLogger(broken))
            .build()) {
      assertThat(warnings).singleElement().asString().contains(address);
      assertThat(locks.holder("k")).isEmpty();
    }
  }
}
