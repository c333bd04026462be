package io.github.caddylock.testing;

import io.github.caddylock.LockClient;
import io.github.caddylock.LockUnavailableException;
import io.github.caddylock.internal.Client;
import io.github.caddylock.internal.config.ClientId;
import io.github.caddylock.internal.config.Durations;
import io.github.caddylock.internal.config.Reloading;
import io.github.caddylock.internal.config.Settings;
import io.github.caddylock.internal.core.Core;
import io.github.caddylock.internal.core.Transport;
import io.github.caddylock.internal.core.VirtualReactor;
import io.github.caddylock.internal.core.Wire;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * A lock server in memory, with a clock that the test moves. Its clients run the real client's code
 * without sockets or threads. It keeps notes and accepts monitored jobs, but has no alerts, limits
 * or access rules. It is thread-safe.
 *
 * <pre>{@code
 * try (FakeLockServer server = new FakeLockServer()) {
 *   Lock lock = server.client().acquire("report", LockOptions.defaults().withoutRenewal());
 *   server.advance(Duration.ofSeconds(30));
 *   assertFalse(lock.isHeld());
 * }
 * }</pre>
 *
 * <p>Unless the server {@linkplain #listen() listens}, waits pass only in {@link #advance}, so wait
 * with {@link LockClient#acquireAsync} or on another thread. Listeners and futures run before the
 * call that causes them returns, on its thread.
 *
 * <p>A client's {@code close} waits for running blocks in real time.
 */
public final class FakeLockServer implements AutoCloseable {
  /** Connections never fail here, and pings would only slow down long advances. */
  private static final long TIMEOUT = TimeUnit.DAYS.toNanos(1);

  private final Map<String, FakeKey> keys = new HashMap<>();
  private final Map<Core, Client> clients = new LinkedHashMap<>();
  private final VirtualReactor reactor =
      new VirtualReactor() {
        @Override
        protected Transport dial(String address, Transport.Listener listener) {
          FakeSession session =
              new FakeSession(this, listener::received, FakeLockServer.this::key, pools);
          session.soon(listener::opened);
          return session;
        }
      };
  private final FakePools pools = new FakePools(reactor);

  /** As large as real tokens, so that tests notice a conversion to int or double. */
  private long lastToken = 1L << 60;

  private boolean reachable = true;
  private FakePort port;

  /** Creates a server on which all keys are free. */
  public FakeLockServer() {}

  /** Returns a new client with the name "test". */
  public LockClient client() {
    return client("test");
  }

  /** Returns a new client. Its name has no host. */
  public LockClient client(String name) {
    ClientId id = ClientId.create(name, "");
    Settings settings =
        new Settings(
            List.of(id.name()), id, Reloading.fixed(""), TIMEOUT, TIMEOUT, TIMEOUT, TIMEOUT, null);
    return reactor.get(
        () -> {
          Core core = new Core(reactor, settings);
          core.stageOutage(!reachable);
          clients.put(core, new Client(reactor, core, id.name(), () -> {}));
          return clients.get(core);
        });
  }

  /** Like {@link #listen(int)}, on a free port. */
  public String listen() {
    return listen(0);
  }

  /**
   * Also serves on a loopback port, and returns the address for {@code LOCK_ADDR}. The fake's clock
   * then also follows real time, as the clients of that address do. They do not renew during {@link
   * #advance}, and see an outage as broken connections.
   *
   * <p>Call it also if the code under test waits for a held key with a {@link #client()}, so that
   * the wait ends.
   *
   * @throws UncheckedIOException if the port is in use
   * @throws IllegalStateException if the server already listens on another port
   */
  public String listen(int number) {
    return reactor.get(
        () -> {
          if (port == null) {
            openPort(number);
          } else if (number != 0 && number != port.number()) {
            throw new IllegalStateException("the fake already listens on port " + port.number());
          }
          return FakePort.HOST + ":" + port.number();
        });
  }

  /**
   * Moves the clock of the server and its clients. Renewals, expiries and timeouts happen in order.
   */
  public void advance(Duration time) {
    reactor.advance(Durations.notNegative("time", time).toNanos());
  }

  /**
   * Ends all locks on a key, as an operator can. Each holder learns of the loss at its next renewal
   * or its release.
   */
  public void forceRelease(String key) {
    Wire.checkKey(key);
    reactor.run(() -> key(key).releaseAll());
  }

  /**
   * Begins or ends an outage. During one, waiting acquires and all requests fail at once with
   * {@link LockUnavailableException}. Locks are lost when their leases pass. Unlike with a real
   * server, a failed release is not retried, so its key waits for the lease.
   */
  public void setReachable(boolean reachable) {
    reactor.run(
        () -> {
          this.reachable = reachable;
          if (port != null) {
            port.setReachable(reachable);
          }
          clients.keySet().forEach(core -> core.stageOutage(!reachable));
        });
  }

  /** Closes the port and all clients in memory, without waiting for work under their locks. */
  @Override
  public void close() {
    reactor.get(() -> List.copyOf(clients.values())).forEach(client -> client.close(0));
    reactor.run(this::closePort);
  }

  private void openPort(int number) {
    try {
      port = new FakePort(number, reactor, this::key, pools);
    } catch (IOException e) {
      throw new UncheckedIOException("the fake cannot listen on port " + number, e);
    }
    port.setReachable(reachable);
    port.start();
  }

  private void closePort() {
    if (port != null) {
      port.close();
      port = null;
    }
  }

  private FakeKey key(String name) {
    return keys.computeIfAbsent(
        name, unused -> new FakeKey(reactor, () -> ++lastToken, pools::offerSoon));
  }
}
