package io.github.caddylock.election;

import static io.github.caddylock.Eventually.assertSoon;
import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.IntSummaryStatistics;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Random joins and leaves. Their results do not depend on the order in which the threads run. */
class SeededSpreadTest extends SpreadFixture {
  private static final int STEPS = 15;
  private static final int MAX_REPLICAS = 7;

  private final List<Spread> replicas = new ArrayList<>();
  private final Map<String, Spread> workers = new ConcurrentHashMap<>();
  private final List<String> workedTwice = new CopyOnWriteArrayList<>();
  private final AtomicInteger starts = new AtomicInteger();

  static IntStream seeds() {
    return IntStream.rangeClosed(1, 20);
  }

  @ParameterizedTest
  @MethodSource("seeds")
  void loadsStayEvenWithTheFewestMovesAndOneWorkerForEachKey(int seed) {
    Random random = new Random(seed * 7919L);
    int keys = 1 + random.nextInt(24);
    int fewestMoves = 0;

    for (int step = 0; step < STEPS; step++) {
      boolean mayLeave = replicas.size() > 1;
      if (replicas.size() == MAX_REPLICAS || (mayLeave && random.nextInt(5) < 2)) {
        Spread leaver = replicas.remove(random.nextInt(replicas.size()));
        fewestMoves += load(leaver);
        leaver.stop();
      } else {
        join(keys);
        fewestMoves += keys / replicas.size();
      }

      awaitHolders(groupOf(keys), replicas.size());
      assertSoon("the loads are even after step " + step, () -> isEven(keys));
      server.advance(Duration.ofSeconds(random.nextInt(40)));
      assertThat(starts).as("the moves until step " + step).hasValue(fewestMoves);
    }

    assertThat(workedTwice).isEmpty();
    assertThat(errors).isEmpty();
  }

  private void join(int keys) {
    Spread replica = spread(server.client(), keys);
    replicas.add(replica);
    replica.start(term -> work(replica, term.key()));
  }

  private void work(Spread replica, String key) throws InterruptedException {
    starts.incrementAndGet();
    if (workers.put(key, replica) != null) {
      workedTwice.add(key);
    }
    try {
      new CountDownLatch(1).await();
    } finally {
      Thread.sleep(1); // A cleanup, during which no other replica may get the key.
      workers.remove(key);
    }
  }

  private int load(Spread replica) {
    return (int) workers.values().stream().filter(replica::equals).count();
  }

  private boolean isEven(int keys) {
    IntSummaryStatistics loads = replicas.stream().mapToInt(this::load).summaryStatistics();
    return loads.getSum() == keys && loads.getMax() - loads.getMin() <= 1;
  }
}
