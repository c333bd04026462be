package io.github.caddylock.internal.config;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;

/**
 * Returns the same value for as long as its files have the same contents. It is not thread-safe.
 *
 * @param <T> the value
 */
final class Unchanged<T> implements Supplier<T> {
  private final Supplier<T> loader;
  private final Path[] files;
  private List<ByteBuffer> loaded;
  private T value;

  Unchanged(Supplier<T> loader, Path... files) {
    this.loader = loader;
    this.files = files;
  }

  @Override
  public T get() {
    List<ByteBuffer> contents = new ArrayList<>();
    for (Path file : files) {
      contents.add(read(file));
    }
    if (!contents.equals(loaded)) {
      value = loader.get();
      loaded = contents;
    }
    return value;
  }

  /** Leaves a pipe, which can be read only once, and the report of a failure to the loader. */
  private static ByteBuffer read(Path file) {
    try {
      return file != null && Files.isRegularFile(file)
          ? ByteBuffer.wrap(Files.readAllBytes(file))
          : null;
    } catch (IOException unreadable) {
      return null;
    }
  }
}
