package io.github.caddylock.internal.config;

import io.github.caddylock.LockEvent;
import java.util.List;
import java.util.function.Consumer;

/**
 * The validated settings of the core. Times are in nanoseconds, a missing access token is empty,
 * and a missing hook is null. The booleans say whether the program chose these times, because a
 * slow lookup extends only the defaults.
 */
public record Settings(
    List<String> addresses,
    ClientId id,
    Reloading<String> accessToken,
    long pingInterval,
    long pingTimeout,
    long dialTimeout,
    long unavailableAfter,
    Consumer<? super LockEvent> hook,
    boolean dialTimeoutSet,
    boolean unavailableAfterSet) {
  /** Creates settings in which the program chose all times. */
  public Settings(
      List<String> addresses,
      ClientId id,
      Reloading<String> accessToken,
      long pingInterval,
      long pingTimeout,
      long dialTimeout,
      long unavailableAfter,
      Consumer<? super LockEvent> hook) {
    this(
        addresses,
        id,
        accessToken,
        pingInterval,
        pingTimeout,
        dialTimeout,
        unavailableAfter,
        hook,
        true,
        true);
  }

  /** Leaves out the secrets. */
  @Override
  public String toString() {
    return id.name() + " " + addresses;
  }
}
