package io.github.caddylock;

import java.util.List;

/** Injects the failures of code that the client calls. */
public final class Failures {
  /** The {@code MethodSource} of {@link #unchecked}. */
  public static final String UNCHECKED = "io.github.caddylock.Failures#unchecked";

  private Failures() {}

  /** Returns an exception and an error, each for a lack of memory. The JDK wraps some of them. */
  public static List<Throwable> unchecked() {
    return List.of(new IllegalStateException(new OutOfMemoryError()), new OutOfMemoryError());
  }

  /** Throws an unchecked failure. It is an expression, so that it fits into any lambda. */
  public static <T> T raise(Throwable failure) {
    if (failure instanceof Error error) {
      throw error;
    }
    throw (RuntimeException) failure;
  }
}
