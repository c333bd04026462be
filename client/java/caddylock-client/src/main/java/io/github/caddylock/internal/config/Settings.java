package io.github.caddylock.internal.config;

import io.github.caddylock.LockEvent;
import java.util.List;
import java.util.function.Consumer;

/**
 * The validated settings of the core. Times are in nanoseconds, a missing access token is empty,
 * and a missing hook is null. Two booleans say whether the program chose these times, because a
 * slow lookup extends only the defaults. {@code onlyLoopback} says that there is an access token,
 * and that the user has turned TLS neither on nor off. {@code tokenWithheld} says that there is
 * none, because the enclosing {@code caddylock run} has kept it back.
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
    boolean unavailableAfterSet,
    boolean onlyLoopback,
    boolean tokenWithheld) {
  /** Creates settings that allow any address, and in which the program chose all times. */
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
        true,
        false,
        false);
  }

  /** Leaves out the secrets. */
  @Override
  public String toString() {
    return id.name() + " " + addresses;
  }
}
