package io.github.caddylock.internal.config;

import io.github.caddylock.LockEvent;
import java.util.List;
import java.util.function.Consumer;

/**
 * The validated settings of the core. Times are in nanoseconds, a missing access token is empty,
 * and a missing hook is null.
 */
public record Settings(
    List<String> addresses,
    ClientId id,
    Reloading<String> accessToken,
    long pingInterval,
    long pingTimeout,
    long dialTimeout,
    long unavailableAfter,
    Consumer<? super LockEvent> hook) {
  /** Leaves out the secrets. */
  @Override
  public String toString() {
    return id.name() + " " + addresses;
  }
}
