package io.github.caddylock.election;

import static io.github.caddylock.Eventually.assertSoon;

import io.github.caddylock.Holder;
import io.github.caddylock.LockClient;
import io.github.caddylock.testing.FakeLockServer;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Timeout;

/** Spreads on the fake server. Leases run in virtual time, and only the polls take real time. */
@Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
abstract class SpreadFixture {
  /** The time until the next renewal has revealed a loss. */
  static final Duration RENEWAL = Duration.ofSeconds(10);

  final FakeLockServer server = new FakeLockServer();
  final LockClient locks = server.client("red");
  final LockClient rival = server.client("blue");
  final BlockingQueue<Term> terms = new LinkedBlockingQueue<>();
  final BlockingQueue<Exception> errors = new LinkedBlockingQueue<>();

  /** Lets all cleanups end. */
  final CountDownLatch cleaned = new CountDownLatch(1);

  /** The key of a task, for each interrupt that it has got. */
  final BlockingQueue<String> interrupts = new LinkedBlockingQueue<>();

  private final List<Spread> spreads = new CopyOnWriteArrayList<>();

  @AfterEach
  void stopAll() {
    cleaned.countDown();
    spreads.forEach(Spread::stop);
    server.close();
  }

  static List<String> keys(int count) {
    return IntStream.range(0, count).mapToObj(i -> "k" + i).toList();
  }

  /** Returns the key with which the replicas of that many keys join their group. */
  static String groupOf(int keys) {
    return Spread.membershipKey("g", keys(keys));
  }

  Spread.Builder builder(LockClient client, int keys) {
    return Spread.builder(client, "g", keys(keys))
        .interval(Duration.ofMillis(1))
        .onError(errors::add);
  }

  Spread spread(LockClient client, int keys) {
    return stoppedAtTheEnd(builder(client, keys));
  }

  Spread stoppedAtTheEnd(Spread.Builder builder) {
    Spread spread = builder.build();
    spreads.add(spread);
    return spread;
  }

  void workForever(Term term) throws InterruptedException {
    terms.add(term);
    new CountDownLatch(1).await();
  }

  /** Records each interrupt, and ends only when the test lets it. */
  void workWithSlowCleanup(Term term) {
    terms.add(term);
    while (cleaned.getCount() > 0 || term.isHeld()) {
      try {
        (term.isHeld() ? new CountDownLatch(1) : cleaned).await();
      } catch (InterruptedException interrupt) {
        interrupts.add(term.key());
      }
    }
  }

  int holders(String key) {
    return Assertions.assertDoesNotThrow(() -> rival.holder(key)).map(Holder::holders).orElse(0);
  }

  void awaitHolders(String key, int count) {
    assertSoon(key + " has " + count + " holders", () -> holders(key) == count);
  }
}
