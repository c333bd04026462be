package io.github.caddylock.example;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.StampedLock;
import java.util.function.BooleanSupplier;
import org.springframework.core.env.Environment;
import org.springframework.stereotype.Component;

/** Stands in for real work. When it must stop, it writes as many rows as KEY_FINAL_ROWS says. */
@Component
class Rows {
  private final Environment environment;
  private final StampedLock writers = new StampedLock();

  Rows(Environment environment) {
    this.environment = environment;
    // Like a connection pool, it delays the JVM's exit until its users are done.
    Runtime.getRuntime()
        .addShutdownHook(new Thread(() -> writers.unlockWrite(writers.writeLock())));
  }

  void write(String key, long token, BooleanSupplier mayGoOn) {
    long stamp = writers.readLock();
    try {
      for (int row = 0; row < 240 && mayGoOn.getAsBoolean(); row++) {
        writeRow(key, token);
      }
      int finalRows = environment.getProperty(key + ".final.rows", Integer.class, 0);
      for (int row = 0; row < finalRows && !mayGoOn.getAsBoolean(); row++) {
        writeRow(key, token);
      }
    } finally {
      writers.unlockRead(stamp);
    }
  }

  /** Takes a quarter of a second and ignores interrupts, as a call of a database may. */
  private static void writeRow(String key, long token) {
    System.out.println("writing " + key + " with token " + token);
    new CompletableFuture<>().completeOnTimeout(null, 250, TimeUnit.MILLISECONDS).join();
  }
}
