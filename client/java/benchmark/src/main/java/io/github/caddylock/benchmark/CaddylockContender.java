package io.github.caddylock.benchmark;

import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import io.github.caddylock.testserver.TestServer;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;

/** The caddylock client with its defaults, which include renewal. */
final class CaddylockContender implements Contender {
  private final TestServer server;
  private final LockClient client;

  CaddylockContender() throws IOException {
    server = TestServer.start();
    client = LockClient.connect(server.address());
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
  public CompletableFuture<?> acquireAsync(String key, int caller) {
    return client.acquireAsync(key, LockOptions.defaults());
  }

  @Override
  public void close() {
    client.close();
    server.close();
  }
}
