package io.github.caddylock.internal.core;

import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/**
 * Keeps one connection to an address up.
 *
 * <p>A server that accepts a dial and leaves it unanswered is probably busy with a rush of clients.
 * So after such a round the link starts no spares, and one of the two links to a single address
 * stands aside. Every client then gets a first connection before any gets a second. But the address
 * may also lead to a silent node, so the first operation that waits still gets a round with spares.
 */
final class Link {
  /** The time between dials while an operation needs a connection. */
  static final long URGENT_REDIAL = 200 * Timer.MILLISECOND;

  private static final long REDIAL = 3 * Timer.SECOND;

  /**
   * The time before the first redial of a node that a takeover has left behind. It is below the
   * default failure timeout, after which that node would replace a successor that hangs.
   */
  private static final long MOVED_ON_DELAY = Timer.SECOND;

  /** For each spare that a dial may get: how long the dial or spare before it must be silent. */
  private static final long[] SPARE_DELAYS = {Timer.SECOND, 3 * Timer.SECOND};

  /**
   * A link stands aside for this many dial timeouts. By default, that is about the time that a
   * holder has to come back.
   */
  private static final int STAND_ASIDE_TIMEOUTS = 4;

  final String address;

  /** The other link to a single address, or null. */
  Link twin;

  /** The connection for new requests, or null while the link is down. */
  Connection connection;

  /** The last failure of a dial, connection or request, or null. */
  Exception failure;

  /**
   * When a dial last failed. A broken connection does not count, because an operation that used it
   * has already counted a failed attempt. The link keeps failing while it stands aside.
   */
  long failedAt = Timer.LONG_AGO;

  int failedDials;

  private final Core core;
  private final Timer redial;

  /** The connection whose end causes the next dial. It is null between dials. */
  private Connection watched;

  /** The spares of the current dial, including those that have failed. */
  private final List<Connection> spares = new ArrayList<>();

  /** Whether the server accepted the last round of dials and left it unanswered. */
  private boolean unanswered;

  /** Whether an operation has waited for the current round. */
  private boolean awaited;

  /** Whether an operation has waited for one of the unanswered rounds. */
  private boolean sparesSpent;

  private long asideUntil = Timer.LONG_AGO;
  private long dialedAt;
  private long urgentDialAt;
  private long lastImmediateRedial = Timer.LONG_AGO;
  private long lastReplacement = Timer.LONG_AGO;
  private boolean warmedUp;
  private boolean stopped;

  Link(Core core, String address, long firstDial) {
    this.core = core;
    this.address = address;
    urgentDialAt = firstDial;
    redial = core.timer(this::dial);
    redial.at(firstDial);
  }

  /** Dials as soon as allowed, if the link is down. */
  void hurry() {
    awaited = true;
    if (standsAside()) {
      if (!sparesSpent) {
        startOver();
      }
    } else if (connection == null && watched == null && urgentDialAt < redial.due()) {
      dialAt(urgentDialAt);
    } else if (connection == null && needsSpare()) {
      // An address may lead to several nodes, and a silent one must not use up an operation's time.
      // But the node may only be busy, so the spares are few, and none replaces an earlier dial.
      spares.add(new Connection(core, this));
    }
  }

  void connected(Connection fresh) {
    if (spares.contains(fresh)) {
      spares.set(spares.indexOf(fresh), watched);
      watched = fresh;
    }
    endSpares();

    if (connection != null) {
      connection.drain();
    }
    connection = fresh;
    failure = null;
    failedDials = 0;
    unanswered = false;
    sparesSpent = false;
  }

  /** Dials a successor for a connection that is still open. */
  void replace(Connection old) {
    if (watched == old) {
      lastReplacement = Math.max(core.now(), lastReplacement + URGENT_REDIAL);
      dialAt(lastReplacement);
    }
  }

  /** Like {@link #replace}, but the old connection gets no more requests. */
  void replaceNow(Connection old) {
    replace(old);
    old.drain();
    if (connection == old) {
      connection = null;
    }
  }

  /** Redials at once, but only once in each interval, in case the server drops every connection. */
  void disconnected(Connection ended) {
    if (watched != ended) {
      return;
    }
    if (core.router.hasMovedOn(ended)) {
      dialAt(core.now() + core.reactor.jitter(MOVED_ON_DELAY));
    } else if (core.now() - lastImmediateRedial >= REDIAL) {
      lastImmediateRedial = core.now();
      dialAt(lastImmediateRedial);
    } else {
      backOff();
    }
  }

  void dialFailed(Connection dial, Exception cause) {
    if (stopped || spares.contains(dial)) {
      return;
    }
    endSpares();

    if (!warmedUp && dial.wasSlowItself()) {
      // The server limits the time of a handshake. The next one finds the cryptography loaded.
      warmedUp = true;
      dialAt(core.now());
      return;
    }

    failedDials++;
    unanswered = dial.dialUnanswered;
    sparesSpent = unanswered && (sparesSpent || awaited);
    if (unanswered && twinSuffices()) {
      long time = STAND_ASIDE_TIMEOUTS * core.settings.dialTimeout();
      asideUntil = core.now() + core.reactor.jitter(time);
    }
    backOff();
    reportFailedDial(cause);
  }

  /** Starts over, if the link stands aside for a twin that no longer suffices. */
  void recall() {
    if (standsAside() && !twinSuffices()) {
      startOver();
    }
  }

  private void startOver() {
    asideUntil = core.now();
    failedAt = asideUntil;
    unanswered = false;
    sparesSpent = false;
    backOff();
  }

  private boolean standsAside() {
    return core.now() < asideUntil;
  }

  /**
   * Reports whether the twin has the active node, or keeps a dial waiting at the busy server. A
   * connection to a standby does not do, because the address may also lead to the active node.
   */
  private boolean twinSuffices() {
    if (twin == null) {
      return false;
    }
    if (twin.connection != null) {
      return twin.connection.active;
    }
    return twin.unanswered && !twin.standsAside();
  }

  /** Keeps a dial that goes on for a slow lookup from extending a time that the program set. */
  void dialOverdue(Connection dial, Exception cause) {
    if (dial == watched && core.settings.unavailableAfterSet()) {
      reportFailedDial(cause);
    }
  }

  private void reportFailedDial(Exception cause) {
    if (failure == null || !describe(failure).equals(describe(cause))) {
      core.reactor.log(
          Level.INFO, "cannot connect to the lock server " + address + ": " + describe(cause));
    }
    failure = cause;
    failedAt = Math.max(core.now(), asideUntil);
    core.router.dialFailed(this);
  }

  /** Stops dialling. The calls of its connection fail later, when the router has settled. */
  void stop() {
    stopped = true;
    redial.cancel();
    endSpares();
    Connection last = watched;
    if (last != null && last == connection) {
      core.timer(() -> last.close(Connection.SUPERSEDED)).after(0);
    } else if (last != null) {
      last.close(Connection.SUPERSEDED);
    }
    if (connection != null) {
      connection.drain();
      connection = null;
    }
  }

  /** Dials again after {@link #stop}. */
  void restart() {
    stopped = false;
    startOver();
    dialAt(urgentDialAt);
  }

  static String describe(Exception cause) {
    return Objects.toString(cause.getMessage(), cause.toString());
  }

  /** A dial that is busy with its own handshake gets no spare, which would only slow it down. */
  private boolean needsSpare() {
    if (stopped || sparesSpent || watched == null || spares.size() == SPARE_DELAYS.length) {
      return false;
    }
    Connection newest = spares.isEmpty() ? watched : spares.get(spares.size() - 1);
    return newest.dialWait() >= SPARE_DELAYS[spares.size()];
  }

  private void endSpares() {
    for (Connection spare : spares) {
      spare.close("the dial was given up");
    }
    spares.clear();
  }

  private void backOff() {
    dialAt(Math.max(dialedAt + core.reactor.jitter(REDIAL), asideUntil));
  }

  private void dialAt(long instant) {
    watched = null;
    if (!stopped) {
      redial.at(instant);
    }
  }

  private void dial() {
    dialedAt = core.now();
    awaited = false;
    urgentDialAt = dialedAt + core.reactor.jitter(URGENT_REDIAL);
    watched = new Connection(core, this);
  }
}
