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

  /** Whether the client has lost a connection under this ID. Only then can it be a copy. */
  private boolean disconnected;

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

  /** Records the end of a connection that a server had accepted under an ID. */
  void disconnected(ClientId acceptedAs) {
    disconnected |= acceptedAs == id;
  }

  void closed(Connection connection) {
    connections.remove(connection);
    waiting.remove(connection);
    endTurn(connection);
  }

  /** Reports whether {@code client-in-use} for this number shows a copy of the process. */
  boolean provesCopy(long number) {
    return disconnected && number == lastNumber;
  }

  /** Takes a new ID, and returns the connections that the caller must close. */
  List<Connection> renew() {
    id = id.renewed();
    disconnected = false;
    waiting.clear();
    return List.copyOf(connections);
  }

  /** Forgets the hellos of connections that are all closed. */
  void dropTurns() {
    waiting.clear();
    nextTurn();
  }

  void endTurn(Connection connection) {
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
