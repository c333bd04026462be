package io.github.caddylock.internal.core;

/** A running operation, as its caller sees it. */
@FunctionalInterface
public interface Cancellable {
  /**
   * Makes the operation fail with the cause, after at most a second of cleanup. An ended operation
   * ignores it.
   */
  void cancel(RuntimeException cause);
}
