package io.github.caddylock.benchmark;

import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Redisson's RLock. A fixed lease spares it its renewal timer. */
final class RedissonContender implements Contender {
  private final RedissonClient client;

  RedissonContender(String address) {
    Config config = new Config();
    config.useSingleServer().setAddress("redis://" + address).setTimeout(60_000);
    client = Redisson.create(config);
  }

  @Override
  public String name() {
    return "Redisson " + Redisson.class.getPackage().getImplementationVersion();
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
  public void close() {
    client.shutdown();
  }
}
