package io.github.caddylock.example;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.caddylock.LockClient;
import io.github.caddylock.election.Spread;
import io.github.caddylock.testing.FakeLockServer;
import java.time.Duration;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(value = 180, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class RelayTest {
  private static final String SHARD = "billing/outbox/3";

  @AutoClose private final FakeLockServer server = new FakeLockServer();
  private final LockClient rival = server.client("rival");
  private final SlowOutbox outbox = new SlowOutbox();
  private Spread spread;

  @BeforeEach
  void beginABatch() throws InterruptedException {
    spread = new Relay(outbox, batch -> new Thread(batch).start()).start(server.client());
    outbox.begun.await();
  }

  @AfterEach
  void stop() {
    outbox.mayEnd.complete(null);
    spread.stop();
  }

  @Test
  void aLossStopsTheBatchBeforeItsNextMessage() throws InterruptedException {
    server.forceRelease(SHARD);
    rival.acquire(SHARD);
    server.advance(Duration.ofSeconds(10)); // The next renewal reveals the loss.

    stop();
    assertThat(outbox.calls).containsExactly("send a");
  }

  @Test
  void stopKeepsAShardUntilItsBatchIsFinished() throws InterruptedException {
    Thread stopping = new Thread(spread::stop);
    stopping.start();
    stopping.join(200); // A replica that does not wait for its batch ends here.
    assertThat(rival.holder(SHARD)).isPresent();

    outbox.mayEnd.complete(null);
    stopping.join();
    assertThat(outbox.calls).containsExactly("send a", "send b", "mark a", "mark b");
    assertThat(rival.holder(SHARD)).isEmpty();
  }

  /** Has one batch in one shard. Its first send ends only when the test says so. */
  private static class SlowOutbox implements Relay.Outbox {
    final CountDownLatch begun = new CountDownLatch(1);
    final CompletableFuture<Void> mayEnd = new CompletableFuture<>();
    final Queue<String> calls = new ConcurrentLinkedQueue<>();

    @Override
    public List<String> next(String shard) {
      return shard.equals(SHARD) && !calls.contains("mark a") ? List.of("a", "b") : List.of();
    }

    @Override
    public void send(String message, long token) {
      calls.add("send " + message);
      begun.countDown();
      mayEnd.join();
    }

    @Override
    public void markSent(List<String> batch, long token) {
      batch.forEach(message -> calls.add("mark " + message));
    }
  }
}
