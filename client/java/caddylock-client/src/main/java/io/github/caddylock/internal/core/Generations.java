package io.github.caddylock.internal.core;

import java.lang.System.Logger.Level;

/** Tracks the newest generation of the cluster. The client ignores active nodes of older ones. */
final class Generations {
  /** The newest node may never return, so an older one is used after this time. */
  private static final long TIMEOUT = 15 * Timer.SECOND;

  private final Reactor reactor;
  private long newest;
  private long seenAt;

  /** The newest generation in which a node called itself active. */
  private long confirmed;

  /** Where other nodes place the newest generation, until it is confirmed. */
  private String reportedAddress = "";

  Generations(Reactor reactor) {
    this.reactor = reactor;
  }

  long newest() {
    return newest;
  }

  /** Records the active node of a generation, and reports whether the generation is new. */
  boolean report(String address, long generation) {
    seen(generation);
    if (generation <= newest) {
      return false;
    }
    if (newest != 0) {
      reactor.log(Level.INFO, "the active lock server is now " + Wire.printable(address));
    }
    newest = generation;
    reportedAddress = address;
    return true;
  }

  void seen(long generation) {
    if (generation >= newest) {
      seenAt = reactor.now();
    }
  }

  void confirm(long generation) {
    confirmed = Math.max(confirmed, generation);
    if (confirmed >= newest) {
      reportedAddress = "";
    }
  }

  /** Drops a generation that was only reported to be at this address. */
  void unreachable(String address) {
    if (reportedAddress.equals(address) && confirmed != 0) {
      reset(confirmed);
    }
  }

  /** Falls back to an older reachable generation if it is time, and reports whether it did. */
  boolean fallBackTo(long reachable) {
    if (reachable <= 0 || reachable >= newest || reactor.now() - seenAt < TIMEOUT) {
      return false;
    }
    reactor.log(
        Level.WARNING, "falling back to an older active lock server: the newer one is unreachable");
    reset(reachable);
    return true;
  }

  private void reset(long generation) {
    newest = generation;
    confirmed = generation;
    reportedAddress = "";
  }
}
