package io.github.caddylock.internal.config;

import java.util.List;

/**
 * The validated settings of the core. Times are in nanoseconds, and a missing access token is
 * empty.
 */
public record Settings(
    List<String> addresses,
    ClientId id,
    String accessToken,
    long pingInterval,
    long pingTimeout,
    long dialTimeout,
    long unavailableAfter) {
  /** Leaves out the secrets. */
  @Override
  public String toString() {
    return id.name() + " " + addresses;
  }
}
