package io.github.caddylock.benchmark;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;

/** An empty task under one kind of lock. */
record Block(String name, Body body) implements Contender {
  /** Runs the task once. Only one caller uses the key. */
  interface Body {
    void run(String ownKey) throws InterruptedException;
  }

  // test/bench/blocks.go explains these values.
  private static final int PLACES = 8;
  private static final Duration AT_LEAST = Duration.ofMillis(20);

  /** Returns a block of each kind. The caller closes the client. */
  static List<Contender> all(LockClient client) {
    LockOptions plain = LockOptions.defaults();
    LockOptions limited = plain.withLimit(PLACES);
    LockOptions scheduled = plain.withoutWait().withAtLeast(AT_LEAST);
    List<String> members = IntStream.range(0, PLACES).mapToObj(i -> "gpu/" + i).toList();
    AtomicLong runs = new AtomicLong();
    return List.of(
        new Block("a plain lock", key -> client.withLock(key, plain, Lock::key)),
        new Block("a semaphore", key -> client.withLock("slots", limited, Lock::key)),
        new Block("a pool", key -> client.withAny(members, plain, Lock::key)),
        new Block(
            "a schedule",
            key -> client.withLock("job/" + runs.incrementAndGet(), scheduled, Lock::key)));
  }

  @Override
  public Pair pair(String key) {
    return () -> body.run(key);
  }

  @Override
  public void close() {}
}
