package io.github.caddylock.benchmark;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Redisson's RLock on a Redis without persistence. A fixed lease spares it its renewal timer. */
final class RedissonContender implements Contender {
  private static final String HOST = "127.0.0.1";

  private final Process server;
  private final RedissonClient client;

  RedissonContender() throws IOException {
    String port = freePort();
    server =
        new ProcessBuilder("redis-server", "--bind", HOST, "--port", port, "--save", "")
            .redirectErrorStream(true)
            .start();
    Runtime.getRuntime().addShutdownHook(new Thread(server::destroyForcibly));
    awaitReady();
    Config config = new Config();
    config.useSingleServer().setAddress("redis://" + HOST + ":" + port).setTimeout(60_000);
    client = Redisson.create(config);
  }

  private static String freePort() throws IOException {
    try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getByName(HOST))) {
      return Integer.toString(socket.getLocalPort());
    }
  }

  private void awaitReady() throws IOException {
    StringBuilder log = new StringBuilder();
    while (log.indexOf("Ready to accept connections") < 0) {
      String line = server.inputReader().readLine();
      if (line == null) {
        throw new IOException("redis-server did not start:" + log);
      }
      log.append('\n').append(line);
    }
  }

  @Override
  public String name() {
    return "Redisson";
  }

  @Override
  public Pair pair(String key) {
    RLock lock = client.getLock(key);
    return () -> {
      lock.lock(30, TimeUnit.SECONDS);
      lock.unlock();
    };
  }

  @Override
  public CompletableFuture<?> acquireAsync(String key, int caller) {
    return client.getLock(key).lockAsync(caller).toCompletableFuture();
  }

  @Override
  public void close() {
    client.shutdown();
    server.destroyForcibly().onExit().join();
  }
}
