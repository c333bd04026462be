package io.github.caddylock.benchmark;

import io.github.caddylock.LockClient;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/**
 * Runs the loads that test/bench asks for, through this client and through Redisson. It lists its
 * libraries, and then answers each line "INDEX CALLERS MILLISECONDS" of its input.
 */
public final class Benchmark {
  private Benchmark() {}

  /** Uses the servers at {@code LOCK_ADDR} and, if that is set, {@code REDIS_ADDR}. */
  public static void main(String[] args) throws Exception {
    String lock = System.getenv().getOrDefault("LOCK_ADDR", "");
    String redis = System.getenv().getOrDefault("REDIS_ADDR", "");
    if (lock.isEmpty()) {
      System.err.println("LOCK_ADDR is not set; run: go run -C test/bench . -run libraries");
      System.exit(1);
    }
    if ("blocks".equals(System.getenv("BENCH_LOADS"))) {
      try (LockClient client = LockClient.connect(lock)) {
        serve(Block.all(client));
      }
      return;
    }
    try (Contender ours = new CaddylockContender(lock);
        Contender theirs = redis.isEmpty() ? null : new RedissonContender(redis)) {
      serve(theirs == null ? List.of(ours) : List.of(ours, theirs));
    }
  }

  private static void serve(List<Contender> contenders) throws Exception {
    for (Contender contender : contenders) {
      say("library\tJava " + Runtime.version().feature() + "\t" + contender.name());
    }
    say("ready");
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String[] fields = line.split(" ");
      Duration time = Duration.ofMillis(Long.parseLong(fields[2]));
      measure(contenders.get(Integer.parseInt(fields[0])), Integer.parseInt(fields[1]), time);
    }
  }

  private static void say(String fields) {
    System.out.println("bench\t" + fields);
  }

  private static void measure(Contender contender, int callers, Duration time) throws Exception {
    long start = System.nanoTime();
    List<Callable<Long>> loops = new ArrayList<>();
    for (int i = 0; i < callers; i++) {
      Contender.Pair pair = contender.pair("bench/" + i);
      loops.add(() -> repeat(pair, start + time.toNanos()));
    }
    ExecutorService threads = Executors.newFixedThreadPool(callers);
    try {
      long pairs = 0;
      for (Future<Long> loop : threads.invokeAll(loops)) {
        pairs += loop.get();
      }
      say(pairs + "\t" + (System.nanoTime() - start) / 1e9);
    } finally {
      threads.shutdown();
    }
  }

  private static long repeat(Contender.Pair pair, long end) throws InterruptedException {
    long pairs = 0;
    do {
      pair.run();
      pairs++;
    } while (System.nanoTime() - end < 0);
    return pairs;
  }
}
