package io.github.caddylock.benchmark;

import io.github.caddylock.LockClient;

/** The caddylock client with its defaults, which include renewal. */
final class CaddylockContender implements Contender {
  private final LockClient client;

  CaddylockContender(String address) {
    client = LockClient.connect(address);
  }

  @Override
  public String name() {
    return "caddylock";
  }

  @Override
  public Pair pair(String key) {
    return () -> client.acquire(key).release();
  }

  @Override
  public void close() {
    client.close();
  }
}
