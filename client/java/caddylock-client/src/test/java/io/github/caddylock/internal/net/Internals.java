package io.github.caddylock.internal.net;

import static io.github.caddylock.Failures.raise;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import io.github.caddylock.internal.config.ClientId;
import io.github.caddylock.internal.config.Reloading;
import io.github.caddylock.internal.config.Settings;
import java.lang.reflect.Field;
import java.util.List;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/** Reaches the private parts at which these tests inject trouble. */
final class Internals {
  private Internals() {}

  static Settings settings() {
    long hour = TimeUnit.HOURS.toNanos(1);
    ClientId id = ClientId.create("test", "");
    return new Settings(List.of(), id, Reloading.fixed(""), hour, hour, hour, hour, null);
  }

  /** Makes a pool of {@link Threads} fail to create threads while the condition holds. */
  static void refuseThreads(Threads threads, String pool, BooleanSupplier condition) {
    ThreadPoolExecutor executor = (ThreadPoolExecutor) get(threads, pool);
    ThreadFactory factory = executor.getThreadFactory();
    executor.setThreadFactory(
        task -> condition.getAsBoolean() ? raise(new OutOfMemoryError()) : factory.newThread(task));
  }

  static Object get(Object owner, String name) {
    return assertDoesNotThrow(() -> field(owner, name).get(owner));
  }

  static void set(Object owner, String name, Object value) {
    assertDoesNotThrow(() -> field(owner, name).set(owner, value));
  }

  private static Field field(Object owner, String name) throws NoSuchFieldException {
    Field field = owner.getClass().getDeclaredField(name);
    field.setAccessible(true);
    return field;
  }
}
