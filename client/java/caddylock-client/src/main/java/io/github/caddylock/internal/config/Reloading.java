package io.github.caddylock.internal.config;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * A value from files that may be renewed. While they are unusable, the last good value stays.
 *
 * @param <T> the value
 */
public final class Reloading<T> {
  private final Supplier<T> loader;
  private final Consumer<String> warn;
  private volatile T value;
  private boolean failing;

  private Reloading(Supplier<T> loader, Consumer<String> warn) {
    this.loader = loader;
    this.warn = warn;
    value = loader.get();
  }

  /** Returns a value that never changes. */
  public static <T> Reloading<T> fixed(T value) {
    return new Reloading<>(() -> value, warning -> {});
  }

  /**
   * Loads a value for the first time. The loader throws {@link IllegalArgumentException} if the
   * files are unusable. Null files are ignored.
   */
  static <T> Reloading<T> from(Supplier<T> loader, Consumer<String> warn, Path... files) {
    // A pipe can be read only once.
    return Arrays.stream(files).filter(Objects::nonNull).allMatch(Files::isRegularFile)
        ? new Reloading<>(loader, warn)
        : fixed(loader.get());
  }

  /** Returns the last good value without blocking. */
  public T current() {
    return value;
  }

  /** Reads the files again, and returns the last good value. */
  public synchronized T reload() {
    try {
      value = loader.get();
      failing = false;
    } catch (IllegalArgumentException unusable) {
      if (!failing) {
        warn.accept("using the last good credentials: " + unusable.getMessage());
      }
      failing = true;
    }
    return value;
  }
}
