package io.github.caddylock.internal.core;

import io.github.caddylock.LockException;
import io.github.caddylock.LockRefusedException;
import io.github.caddylock.LockUnavailableException;
import io.github.caddylock.internal.config.Addresses;
import java.io.IOException;
import java.lang.System.Logger.Level;
import java.net.ProtocolException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.StringJoiner;
import java.util.function.Predicate;
import javax.net.ssl.SSLException;

/** Follows the active node, and decides which connections get requests. */
final class Router {
  /** How long operations wait for a hinted address before they try the standbys. */
  private static final long HINT_TIMEOUT = Timer.SECOND;

  private static final int MAX_EXTRA_DIALS = 5;

  /** The operations that have no connection. Any change of the routing wakes them. */
  final Set<Operation> searching = new LinkedHashSet<>();

  /** The operations that pause between attempts. A new active connection wakes them. */
  final Set<Operation> pausing = new LinkedHashSet<>();

  final int configuredLinks;

  private final Core core;
  private final Generations generations;
  private final List<Link> links = new ArrayList<>();
  private final Set<Connection> open = new LinkedHashSet<>();
  private final Timer waker;
  private final Timer hintExpiry;
  private List<Connection> usable = List.of();

  /** Acquires take their own turns, because a loop of acquire and release would always pair up. */
  private long acquireTurn;

  private long otherTurn;

  /** The address that a server last named as active. */
  private String hinted = "";

  /** The link to an address that only a server has named, or null. */
  private Link extra;

  private long extraFirstDial = Timer.LONG_AGO;

  Router(Core core) {
    this.core = core;
    generations = new Generations(core.reactor);
    waker = core.timer(this::wake);
    hintExpiry = core.timer(this::refresh);
    List<String> addresses = core.settings.addresses();
    configuredLinks = Math.max(2, addresses.size());
    for (int i = 0; i < configuredLinks; i++) {
      links.add(new Link(core, addresses.get(i % addresses.size()), core.now()));
    }
    if (addresses.size() == 1) {
      links.get(0).twin = links.get(1);
      links.get(1).twin = links.get(0);
    }
  }

  boolean isUsable(Connection connection) {
    return usable.contains(connection);
  }

  boolean hasUsable() {
    return !usable.isEmpty();
  }

  /**
   * Returns the next usable connection, or null. It returns {@code avoid} only if there is no
   * other.
   */
  Connection pick(Operation operation, Connection avoid) {
    if (usable.isEmpty()) {
      return null;
    }
    int turn =
        Math.floorMod(operation instanceof Waiter ? acquireTurn++ : otherTurn++, usable.size());
    return usable.get(usable.get(turn) == avoid ? (turn + 1) % usable.size() : turn);
  }

  Connection pickOrDial(Operation operation, Connection avoid) {
    if (generations.fallBackTo(reachableGeneration())) {
      refresh();
    }
    if (usable.isEmpty()) {
      links.forEach(Link::hurry);
    }
    return pick(operation, avoid);
  }

  void wakeSearching() {
    waker.after(0);
  }

  /** Returns the open connection with this number, if there is one. */
  Optional<Connection> find(long number) {
    return open.stream().filter(connection -> connection.number == number).findAny();
  }

  long linksFailedSince(long instant) {
    return links.stream()
        .filter(link -> link.connection == null && link.failedAt >= instant)
        .count();
  }

  /** Reports whether every configured link has been refused since the instant. */
  boolean refusedEverywhereSince(long instant) {
    return links.subList(0, configuredLinks).stream()
        .allMatch(link -> link.failedAt >= instant && Refusals.rejectsClient(link.failure));
  }

  void connected(Connection fresh, String activeAddress) {
    fresh.link.connected(fresh);
    open.add(fresh);
    core.reactor.log(Level.DEBUG, "connected to the lock server " + fresh.link.address);
    applyRole(fresh, activeAddress);
  }

  /** Applies the reply to a hello, or the notice of a promotion. */
  private void applyRole(Connection source, String activeAddress) {
    List<Connection> stale = new ArrayList<>();
    if (source.active) {
      stale.addAll(report(source.link.address, source.generation));
      stale.addAll(busy(other -> losesTie(other, source)));
      generations.confirm(source.generation);
      foundActive(source);
    } else if (!activeAddress.equals("?")
        && !activeAddress.equals("-")
        && source.generation >= generations.newest()) {
      stale.addAll(report(activeAddress, source.generation));
      hint(activeAddress);
    }
    refresh();
    stale.forEach(connection -> connection.close(Connection.SUPERSEDED));
  }

  void disconnected(Connection ended, Exception cause) {
    open.remove(ended);
    Link link = ended.link;
    link.disconnected(ended);
    if (link.connection != ended) {
      return;
    }
    link.connection = null;
    link.failure = cause;
    dropHint(link.address);
    generations.seen(ended.generation);
    refresh();
    core.reactor.log(
        Level.INFO,
        "lost a connection to the lock server " + link.address + ": " + Link.describe(cause));
  }

  /**
   * Reports whether another node has taken over since a connection learned its generation. A redial
   * can then wait. A fleet would waste its handshakes on a node that is stopping.
   */
  boolean hasMovedOn(Connection ended) {
    return ended.generation < generations.newest()
        && best().stream().anyMatch(other -> !other.link.address.equals(ended.link.address));
  }

  void dialFailed(Link link) {
    dropHint(link.address);
    generations.unreachable(link.address);
    // A refusal stays while no node is active, or calls would mistake it for an outage.
    boolean stays = Refusals.rejectsClient(link.failure) && current(c -> c.active).isEmpty();
    if (link == extra && link.failedDials >= MAX_EXTRA_DIALS && !stays) {
      dropExtra();
    }
    refresh();
  }

  /** Records that a server did not execute a request that another attempt may get through. */
  void turnedAway(Connection connection, Reply reply) {
    if (reply.isError()) {
      connection.link.failure = new IOException(reply.reason());
      return;
    }
    connection.link.failure =
        new IOException("not the active node: redirected to " + Wire.printable(reply.address));
    connection.markInactive();
    follow(connection, reply.address);
    refresh();
  }

  /** Replaces a connection whose credentials have been renewed since its handshake. */
  void replaceOutdated(Connection connection) {
    connection.link.replaceNow(connection);
    refresh();
  }

  /** Applies a notice that names the active node, or asks for a new connection with "-". */
  void noticed(Connection connection, String address, long generation) {
    if (address.equals("-")) {
      connection.link.replace(connection);
      return;
    }
    boolean namesOther = !address.equals(connection.link.address);
    boolean current = generation >= generations.newest();
    boolean promoted = !namesOther && connection.standby && current && connection.isInUse();
    connection.standby = namesOther;
    if (promoted) {
      connection.promote(generation);
      applyRole(connection, "-");
      return;
    }

    if (namesOther) {
      connection.markInactive();
    }
    List<Connection> stale = report(address, generation);
    if (current) {
      follow(connection, address);
    }
    refresh();
    // This connection stays open for its remaining replies, but its waiting acquires get none.
    stale.stream()
        .filter(other -> other != connection)
        .forEach(other -> other.close(Connection.SUPERSEDED));
    if (namesOther || generation != connection.generation) {
      connection.rerouteAcquires();
    }
  }

  /** Records that a supposed standby has executed a request. */
  void provedActive(Connection connection) {
    connection.active = true;
    connection.generation = generations.newest();
    foundActive(connection);
    refresh();
  }

  /** Returns why no server is usable. A refusal of the client explains more than an outage. */
  LockException unavailable() {
    return unavailable("");
  }

  /** Like {@link #unavailable()}, and ends the message of an outage with the advice. */
  LockException unavailable(String advice) {
    Map<String, String> texts = new LinkedHashMap<>();
    Exception cause = null;
    for (Link link : links) {
      if (link.failure == null) {
        texts.putIfAbsent(
            link.address, link.connection == null ? "not connected yet" : Connection.LATE);
      } else {
        texts.put(link.address, Link.describe(link.failure));
        cause = rank(cause) > rank(link.failure) ? cause : link.failure;
      }
    }
    StringJoiner failures = new StringJoiner("; ");
    texts.forEach((address, text) -> failures.add(address + ": " + text));
    if (cause instanceof LockRefusedException refused && Refusals.rejectsClient(refused)) {
      // The exception ends its message with the code.
      String reasons = failures.toString().replace(" (" + refused.code() + ")", "");
      return new LockRefusedException(
          refused.code(), "no lock server accepts the client: " + reasons);
    }
    boolean misconfigured = links.stream().anyMatch(link -> suggestsWrongSetting(link.failure));
    return new LockUnavailableException(failures + (misconfigured ? "" : advice), cause);
  }

  /**
   * Reports whether TLS failed, or the answer was not a lock server's. A close without a reply does
   * not count, because a proxy does that while its server is down.
   */
  private static boolean suggestsWrongSetting(Exception failure) {
    for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
      if (cause instanceof SSLException || cause instanceof ProtocolException) {
        return true;
      }
    }
    return false;
  }

  private static int rank(Exception failure) {
    return Refusals.rejectsClient(failure) ? 2 : failure instanceof LockRefusedException ? 1 : 0;
  }

  void close() {
    usable = List.of();
    links.forEach(Link::stop);
    List.copyOf(open).forEach(connection -> connection.close("the client is closed"));
    waker.cancel();
    hintExpiry.cancel();
  }

  /** Dials again after {@link #close}. */
  void reopen() {
    open.clear();
    hinted = "";
    links.forEach(Link::restart);
  }

  /**
   * Records a generation. If it is new, returns the busy connections to other nodes, which may
   * never reply.
   */
  private List<Connection> report(String address, long generation) {
    return generations.report(address, generation)
        ? busy(other -> !other.link.address.equals(address))
        : List.of();
  }

  private List<Connection> busy(Predicate<Connection> chosen) {
    return open.stream().filter(Connection::hasPending).filter(chosen).toList();
  }

  /**
   * In a partition two nodes can be active in one generation. Clients agree on the smaller address.
   */
  private static boolean losesTie(Connection one, Connection other) {
    return one.active
        && one.generation == other.generation
        && one.link.address.compareTo(other.link.address) > 0;
  }

  private void foundActive(Connection connection) {
    core.replay.startIfNeeded(connection);
    searching.addAll(pausing);
    pausing.clear();
  }

  private void follow(Connection connection, String address) {
    if (address.equals(connection.link.address)) {
      connection.link.replaceNow(connection);
    }
    hint(address); // During a dial, no request may go to a standby that could be frozen.
  }

  /** Directs requests to an address that a server named, unless an active node is connected. */
  private void hint(String address) {
    if (reachableGeneration() >= generations.newest()) {
      return;
    }
    hinted = address;
    hintExpiry.cancel();
    List<Link> known = links.stream().filter(link -> link.address.equals(address)).toList();
    if (known.stream().anyMatch(link -> link.connection != null)) {
      return;
    }
    if (!known.isEmpty()) {
      known.forEach(Link::hurry);
    } else if (Addresses.isDialable(address)) {
      addExtra(address);
    } else {
      generations.unreachable(address);
      return;
    }
    hintExpiry.after(Math.min(HINT_TIMEOUT, core.settings.dialTimeout()));
  }

  private void dropHint(String address) {
    if (hinted.equals(address)) {
      hinted = "";
      hintExpiry.cancel();
    }
  }

  private void addExtra(String address) {
    dropExtra();
    // Limit the dial rate, in case a server names many addresses in quick succession.
    if (extraFirstDial <= core.now()) {
      extraFirstDial = Math.max(core.now(), extraFirstDial + Link.URGENT_REDIAL);
    }
    extra = new Link(core, address, extraFirstDial);
    links.add(extra);
  }

  private void dropExtra() {
    if (extra != null) {
      links.remove(extra);
      extra.stop();
      extra = null;
    }
  }

  /** Returns the newest generation among the connected active nodes, or -1. */
  private long reachableGeneration() {
    long newest = -1;
    for (Connection connection : current(c -> c.active)) {
      newest = Math.max(newest, connection.generation);
    }
    return newest;
  }

  private List<Connection> current(Predicate<Connection> chosen) {
    List<Connection> found = new ArrayList<>();
    for (Link link : links) {
      if (link.connection != null && chosen.test(link.connection)) {
        found.add(link.connection);
      }
    }
    return found;
  }

  private void refresh() {
    usable = best();
    links.forEach(Link::recall);
    wakeSearching();
  }

  /**
   * Prefers the active node, then the hinted address, then the standbys, because one may have
   * become active.
   */
  private List<Connection> best() {
    List<Connection> active = current(c -> c.active && c.generation >= generations.newest());
    if (!active.isEmpty()) {
      String smallest = Collections.min(active.stream().map(c -> c.link.address).toList());
      active.removeIf(c -> !c.link.address.equals(smallest));
      return active;
    }
    List<Connection> named = current(c -> !c.active && c.link.address.equals(hinted));
    return named.isEmpty() && hintExpiry.due() == Timer.NEVER ? current(c -> !c.active) : named;
  }

  private void wake() {
    for (Operation operation : List.copyOf(searching)) {
      if (searching.contains(operation)) {
        operation.search();
      }
    }
  }
}
