package io.github.caddylock;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.ref.Reference;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/** Waits for what another thread or the garbage collector does. */
public final class Eventually {
  private static final long PATIENCE = TimeUnit.SECONDS.toNanos(60);

  private Eventually() {}

  /** Polls until the condition holds, and fails with its description if it never does. */
  public static void assertSoon(String description, BooleanSupplier condition) {
    long start = System.nanoTime();
    while (!condition.getAsBoolean()) {
      assertTrue(System.nanoTime() - start < PATIENCE, "timed out until " + description);
      LockSupport.parkNanos(200_000);
    }
  }

  /** Fails if something keeps the object alive. */
  public static void assertCollected(Reference<?> reference) {
    assertSoon(
        "the object is collected",
        () -> {
          System.gc();
          return reference.refersTo(null);
        });
  }
}
