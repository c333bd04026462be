package io.github.caddylock.internal.core;

/**
 * Receives the end of an operation, under the reactor's mutex.
 *
 * @param <T> the result
 */
@FunctionalInterface
public interface Outcome<T> {
  /** Takes the result. The failure is null after a success. */
  void accept(T value, RuntimeException failure);
}
