package io.github.caddylock.benchmark;

import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/** Compares the client with Redisson. {@code BENCH_SECONDS} sets the total measuring time. */
public final class Benchmark {
  private static final int ROUNDS = 5;
  private static final int WARM_UP_ROUNDS = 10;
  private static final int IDLE_ROUNDS = 2;
  private static final int TOTAL_ROUNDS = 2 * WARM_UP_ROUNDS + 4 * ROUNDS + 2 * (1 + IDLE_ROUNDS);
  private static final int MANY_CALLERS = 64;
  private static final int WAITERS = 1000;

  private final Duration round;

  private Benchmark(Duration round) {
    this.round = round;
  }

  /** Starts both servers and prints the results. */
  public static void main(String[] args) throws Exception {
    Locale.setDefault(Locale.ROOT);
    Benchmark benchmark = new Benchmark(roundLength());
    try (Contender ours = new CaddylockContender();
        Contender theirs = new RedissonContender()) {
      benchmark.warmUp(ours, theirs);
      System.out.printf("acquire + release, pairs a second, median of %d rounds%n", ROUNDS);
      System.out.printf("%7s %10s %10s %6s%n", "callers", ours.name(), theirs.name(), "ratio");
      benchmark.compare(ours, theirs, MANY_CALLERS);
      benchmark.compare(ours, theirs, 1);
      benchmark.measureWaiters(ours);
      benchmark.measureWaiters(theirs);
    }
  }

  private static Duration roundLength() {
    String text = System.getenv().getOrDefault("BENCH_SECONDS", "45");
    double seconds = text.matches("\\d*\\.?\\d+") ? Double.parseDouble(text) : 0;
    if (seconds < 0.001) {
      throw new IllegalArgumentException(
          "BENCH_SECONDS is \"" + text + "\"; write a positive number, such as 10");
    }
    return Duration.ofNanos(Math.round(seconds * 1e9 / TOTAL_ROUNDS));
  }

  /** Redisson gets more time, because the JVM has much more of its code to compile. */
  private void warmUp(Contender ours, Contender theirs) throws Exception {
    for (int i = 0; i < WARM_UP_ROUNDS; i++) {
      for (int callers : new int[] {MANY_CALLERS, 1}) {
        pairsPerSecond(i < 2 ? ours : theirs, callers);
      }
    }
  }

  private void compare(Contender ours, Contender theirs, int callers) throws Exception {
    double[] ourRates = new double[ROUNDS];
    double[] theirRates = new double[ROUNDS];
    for (int i = 0; i < ROUNDS; i++) {
      ourRates[i] = pairsPerSecond(ours, callers);
      theirRates[i] = pairsPerSecond(theirs, callers);
    }
    double our = median(ourRates);
    double their = median(theirRates);
    System.out.printf("%7d %,10.0f %,10.0f %6.1f%n", callers, our, their, our / their);
  }

  private static double median(double[] values) {
    return Arrays.stream(values).sorted().toArray()[values.length / 2];
  }

  private double pairsPerSecond(Contender contender, int callers) throws Exception {
    long start = System.nanoTime();
    List<Callable<Long>> loops = new ArrayList<>();
    for (int i = 0; i < callers; i++) {
      Contender.Pair pair = contender.pair("bench/" + i);
      loops.add(() -> repeat(pair, start + round.toNanos()));
    }
    ExecutorService threads = Executors.newFixedThreadPool(callers);
    try {
      long pairs = 0;
      for (Future<Long> loop : threads.invokeAll(loops)) {
        pairs += loop.get();
      }
      return pairs * 1e9 / (System.nanoTime() - start);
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

  /** Prints the cost of acquires that are already waiting. */
  private void measureWaiters(Contender contender) throws Exception {
    contender.acquireAsync("held", 0).get();
    long heapBefore = liveHeapBytes();
    List<Future<?>> waiters = new ArrayList<>();
    for (int i = 1; i <= WAITERS; i++) {
      waiters.add(contender.acquireAsync("held", i));
    }
    Thread.sleep(round.toMillis());
    long heap = liveHeapBytes() - heapBefore;
    Duration idle = round.multipliedBy(IDLE_ROUNDS);
    double used = processorMillisDuring(idle);
    for (Future<?> waiter : waiters) {
      if (!waiter.cancel(true)) {
        throw new IllegalStateException("a waiter acquired a held key: " + waiter.get());
      }
    }
    System.out.printf(
        "%s, %,d waiting acquires: %.1f ms of processor time in %,d ms, %,d KiB of heap%n",
        contender.name(), WAITERS, used, idle.toMillis(), heap / 1024);
  }

  /** Counts only Java threads, because the compiler may still be busy with the earlier rounds. */
  private static double processorMillisDuring(Duration time) throws InterruptedException {
    ThreadMXBean threads = ManagementFactory.getThreadMXBean();
    Map<Long, Long> before = new HashMap<>();
    for (long id : threads.getAllThreadIds()) {
      before.put(id, threads.getThreadCpuTime(id));
    }
    Thread.sleep(time.toMillis());
    long nanos = 0;
    for (long id : threads.getAllThreadIds()) {
      nanos += Math.max(0, threads.getThreadCpuTime(id) - before.getOrDefault(id, 0L));
    }
    return nanos / 1e6;
  }

  private static long liveHeapBytes() {
    System.gc();
    return ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed();
  }
}
