package io.github.caddylock.example;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.caddylock.LockClient;
import io.github.caddylock.election.Spread;
import io.github.caddylock.testing.FakeLockServer;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(value = 180, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class OutboxTest {
  private static final String SHARD = "billing/outbox/3";

  @AutoClose private final FakeLockServer server = new FakeLockServer();
  private final LockClient rival = server.client("rival");
  private final CountDownLatch begun = new CountDownLatch(16);
  private final CompletableFuture<Void> mayEnd = new CompletableFuture<>();

  /** The thread that runs the task of each shard, and how many batches each shard has had. */
  private final Map<String, Thread> tasks = new ConcurrentHashMap<>();

  private final Map<String, Integer> batches = new ConcurrentHashMap<>();
  private final InheritableThreadLocal<Thread> parent = new InheritableThreadLocal<>();
  private Spread outbox;

  @BeforeEach
  void beginABatchOnEachShard() throws InterruptedException {
    Executor senders =
        batch -> {
          parent.set(Thread.currentThread());
          new Thread(batch).start();
        };
    outbox = new Outbox(this::send, senders).start(server.client());
    begun.await();
  }

  @AfterEach
  void stop() {
    mayEnd.complete(null);
    outbox.stop();
  }

  @Test
  void aLostShardGetsNoFurtherBatch() throws InterruptedException {
    server.forceRelease(SHARD);
    rival.acquire(SHARD);
    server.advance(Duration.ofSeconds(10)); // The next renewal reveals the loss.

    mayEnd.complete(null);
    tasks.get(SHARD).join();
    assertThat(batches).containsEntry(SHARD, 1);
  }

  @Test
  void stopKeepsAShardUntilItsBatchHasEnded() throws InterruptedException {
    Thread stopping = new Thread(outbox::stop);
    stopping.start();
    while (rival.holder("billing/outbox/spread-of-16-ba0039b7").isPresent()) {
      Thread.sleep(1);
    }

    tasks.get(SHARD).join(200); // A task that does not wait for its batch ends here.
    assertThat(rival.holder(SHARD)).isPresent();
    mayEnd.complete(null);
    stopping.join();
    assertThat(rival.holder(SHARD)).isEmpty();
  }

  private void send(String shard, long token) {
    tasks.put(shard, parent.get());
    batches.merge(shard, 1, Integer::sum);
    begun.countDown();
    mayEnd.join();
  }
}
