package io.github.caddylock.benchmark;

/** A client under test. */
interface Contender extends AutoCloseable {
  /** One blocking acquire and its release. */
  interface Pair {
    void run() throws InterruptedException;
  }

  String name();

  Pair pair(String key);

  @Override
  void close();
}
