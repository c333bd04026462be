package io.github.caddylock.benchmark;

import java.util.concurrent.CompletableFuture;

/** A client under test, together with its own server. */
interface Contender extends AutoCloseable {
  /** One blocking acquire and its release. */
  interface Pair {
    void run() throws InterruptedException;
  }

  String name();

  Pair pair(String key);

  /** Starts an acquire without a time limit. Each caller has its own number. */
  CompletableFuture<?> acquireAsync(String key, int caller);

  @Override
  void close();
}
