package io.github.caddylock.internal;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.caddylock.internal.core.Reactor;
import io.github.caddylock.internal.core.Timer;
import io.github.caddylock.internal.core.Transport;
import io.github.caddylock.internal.core.VirtualReactor;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The wait of the shutdown hook, for an operation that never ends. */
@Timeout(120)
class PendingTest {
  private final Reactor reactor =
      new VirtualReactor() {
        @Override
        protected Transport dial(String address, Transport.Listener listener) {
          throw new UnsupportedOperationException();
        }
      };

  @Test
  void awaitWaitsUntilItsLimit() {
    long limit = TimeUnit.MILLISECONDS.toNanos(20);
    Pending.await(reactor, 0, outcome -> {});
    long start = System.nanoTime();
    Pending.await(reactor, limit, outcome -> {});
    assertThat(System.nanoTime() - start).isGreaterThanOrEqualTo(limit);
  }

  @Test
  void anInterruptEndsAwaitAndStaysSet() {
    Pending.await(reactor, Timer.NEVER, outcome -> Thread.currentThread().interrupt());
    assertThat(Thread.interrupted()).isTrue();
  }
}
