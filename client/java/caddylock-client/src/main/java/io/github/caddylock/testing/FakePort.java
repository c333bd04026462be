package io.github.caddylock.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.github.caddylock.internal.core.VirtualReactor;
import java.io.BufferedReader;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;

/** Accepts connections on loopback, and passes real time on to the fake, on daemon threads. */
final class FakePort {
  static final String HOST = "127.0.0.1";

  /** Leases and waits end this much late at most. */
  private static final long TICK = TimeUnit.MILLISECONDS.toNanos(10);

  private final VirtualReactor reactor;
  private final Function<String, FakeKey> keys;
  private final FakePools pools;
  private final ServerSocket listener;
  private final Set<Socket> sockets = ConcurrentHashMap.newKeySet();
  private final AtomicLong caughtUpTo = new AtomicLong(System.nanoTime());
  private volatile boolean reachable;

  FakePort(int number, VirtualReactor reactor, Function<String, FakeKey> keys, FakePools pools)
      throws IOException {
    this.reactor = reactor;
    this.keys = keys;
    this.pools = pools;
    listener = new ServerSocket(number, 0, InetAddress.getByName(HOST));
  }

  void start() {
    startDaemon(this::accept);
    startDaemon(this::tick);
  }

  int number() {
    return listener.getLocalPort();
  }

  void setReachable(boolean reachable) {
    this.reachable = reachable;
    if (!reachable) {
      sockets.forEach(FakePort::discard);
    }
  }

  void close() {
    discard(listener);
    setReachable(false);
  }

  private void accept() {
    while (!listener.isClosed()) {
      try {
        Socket socket = listener.accept();
        sockets.add(socket);
        startDaemon(() -> serve(socket));
      } catch (IOException closedOrOverloaded) {
        LockSupport.parkNanos(TICK);
      }
    }
  }

  private void tick() {
    while (!listener.isClosed()) {
      catchUp();
      LockSupport.parkNanos(TICK);
    }
  }

  private void serve(Socket socket) {
    FakeSession session = new FakeSession(reactor, line -> send(socket, line), keys, pools);
    try {
      socket.setTcpNoDelay(true);
      var lines = new BufferedReader(new InputStreamReader(socket.getInputStream(), UTF_8));
      for (String line = lines.readLine(); line != null && reachable; line = lines.readLine()) {
        execute(session, line);
      }
    } catch (IllegalArgumentException | IndexOutOfBoundsException malformed) {
      send(socket, "E malformed unknown request or invalid field");
    } catch (IOException broken) {
      // The client dials again if it still runs.
    } finally {
      discard(socket);
      sockets.remove(socket);
      reactor.run(session::close);
    }
  }

  private void execute(FakeSession session, String line) {
    catchUp(); // A lease must not start before its request was sent.
    reactor.run(() -> session.serve(line));
  }

  private void catchUp() {
    long now = System.nanoTime();
    reactor.advance(now - caughtUpTo.getAndAccumulate(now, Math::max));
  }

  private static void send(Socket socket, String line) {
    try {
      socket.getOutputStream().write((line + "\n").getBytes(UTF_8));
    } catch (IOException broken) {
      discard(socket);
    }
  }

  private static void discard(Closeable socket) {
    try {
      socket.close();
    } catch (IOException ignored) {
      // Nothing uses it any more.
    }
  }

  private static void startDaemon(Runnable action) {
    Thread thread = new Thread(action, "fake-lock-server");
    thread.setDaemon(true);
    thread.start();
  }
}
