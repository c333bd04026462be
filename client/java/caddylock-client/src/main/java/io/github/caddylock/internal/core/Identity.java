package io.github.caddylock.internal.core;

import io.github.caddylock.internal.config.ClientId;
import java.util.ArrayDeque;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;

/**
 * The client's ID and the hellos that claim it. A server accepts only rising connection numbers. So
 * if it rejects the greatest number that this client has sent, a copy of the process uses the ID.
 * Hellos go out one at a time, because two in transit could hide that.
 */
final class Identity {
  /** How long a silent server holds up the hellos to the others. */
  private static final long HELLO_TURN = 100 * Timer.MILLISECOND;

  private final Queue<Connection> waiting = new ArrayDeque<>();
  private final Set<Connection> connections = new LinkedHashSet<>();
  private final Timer turnEnd;
  private ClientId id;
  private Connection inTurn;
  private long lastNumber;
  private boolean accepted;

  Identity(Core core) {
    id = core.settings.id();
    turnEnd = core.timer(this::nextTurn);
  }

  ClientId id() {
    return id;
  }

  /** Makes the connection send a hello when its turn comes. */
  void greet(Connection connection) {
    connections.add(connection);
    waiting.add(connection);
    if (inTurn == null || inTurn == connection) {
      nextTurn();
    }
  }

  void accepted(Connection connection) {
    accepted = true;
    endTurn(connection);
  }

  void closed(Connection connection) {
    connections.remove(connection);
    waiting.remove(connection);
    endTurn(connection);
  }

  /** Reports whether {@code client-in-use} for this number shows a copy of the process. */
  boolean provesCopy(long number) {
    return accepted && number == lastNumber;
  }

  /** Takes a new ID, and returns the connections that the caller must close. */
  List<Connection> renew() {
    id = id.renewed();
    accepted = false;
    waiting.clear();
    return List.copyOf(connections);
  }

  private void endTurn(Connection connection) {
    if (inTurn == connection) {
      nextTurn();
    }
  }

  private void nextTurn() {
    inTurn = waiting.poll();
    turnEnd.after(inTurn == null ? Timer.NEVER : HELLO_TURN);
    if (inTurn != null) {
      inTurn.sendHello(id, ++lastNumber);
    }
  }
}
