package io.github.caddylock.internal.net;

import io.github.caddylock.LockRefusedException;
import io.github.caddylock.internal.config.Addresses;
import io.github.caddylock.internal.config.Settings;
import io.github.caddylock.internal.config.Tls;
import io.github.caddylock.internal.core.Transport.Lookup;
import io.github.caddylock.internal.net.HandshakeClock.Phase;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.StandardProtocolFamily;
import java.net.StandardSocketOptions;
import java.net.UnixDomainSocketAddress;
import java.net.UnknownHostException;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.SocketChannel;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;

/** Opens one connection with blocking calls. Another thread can abort it. */
final class Dialer {
  private final String address;
  private final Tls tls;
  private final Settings settings;
  private final HandshakeClock clock;
  private volatile SocketChannel socket;
  private volatile SSLContext context;
  private volatile Lookup lookup = Lookup.QUICK;
  private volatile boolean closed;

  Dialer(String address, Settings settings, Tls tls, HandshakeClock clock) {
    this.address = address;
    this.tls = tls;
    this.settings = settings;
    this.clock = clock;
  }

  /** Returns a connected stream that no longer blocks. */
  ByteStream dial() throws IOException {
    if (Addresses.isUnix(address)) {
      adopt(SocketChannel.open(StandardProtocolFamily.UNIX));
      socket.connect(UnixDomainSocketAddress.of(Addresses.path(address)));
    } else {
      connectTcp();
    }
    settings.accessToken().reload();
    context = tls == null ? null : tls.context().reload();
    ByteStream stream = tls == null ? new ByteStream(socket) : handshake();
    socket.configureBlocking(false);
    return stream;
  }

  long ownTime() {
    return clock.ownTime();
  }

  boolean awaitsHandshake() {
    return clock.awaitsServer();
  }

  Lookup lookup() {
    return lookup;
  }

  boolean isOutdated() {
    return tls != null && tls.context().reload() != context;
  }

  void close() {
    closed = true;
    try {
      if (socket != null) {
        socket.close();
      }
    } catch (IOException ignored) {
      // The descriptor is freed nevertheless.
    }
  }

  private TlsStream handshake() throws IOException {
    clock.enter(Phase.COMPUTING);
    try {
      return TlsStream.handshake(socket, tls.newEngine(address), clock);
    } finally {
      clock.enter(Phase.NO_HANDSHAKE);
    }
  }

  /** Gives each IP address of the host a share of the timeout, because one may be silent. */
  private void connectTcp() throws IOException {
    InetAddress[] candidates = resolve(Addresses.host(address));
    if (settings.onlyLoopback()) {
      candidates = loopbackOf(candidates);
    }
    long share = TimeUnit.NANOSECONDS.toMillis(settings.dialTimeout()) / candidates.length + 1;
    for (int i = 0; ; i++) {
      boolean last = i == candidates.length - 1;
      adopt(SocketChannel.open());
      try {
        socket.setOption(StandardSocketOptions.TCP_NODELAY, true);
        SocketAddress target = new InetSocketAddress(candidates[i], Addresses.port(address));
        socket.socket().connect(target, last ? 0 : (int) Math.min(share, Integer.MAX_VALUE));
        return;
      } catch (IOException failure) {
        socket.close();
        if (last) {
          throw failure;
        }
      }
    }
  }

  /** Refuses other machines as a server refuses a token, so that calls fail at once. */
  private static InetAddress[] loopbackOf(InetAddress[] candidates) {
    InetAddress[] local =
        Stream.of(candidates).filter(InetAddress::isLoopbackAddress).toArray(InetAddress[]::new);
    if (local.length == 0) {
      throw new LockRefusedException(
          "denied",
          "the access token would cross the network unencrypted; turn TLS on with tlsCa or"
              + " LOCK_TLS_CA, or trust the network with tls(false) or LOCK_TLS=false");
    }
    return local;
  }

  /** The JDK's message for a cached failure is only the name. */
  private InetAddress[] resolve(String host) throws IOException {
    long began = System.nanoTime();
    lookup = Lookup.RUNNING;
    try {
      return InetAddress.getAllByName(host);
    } catch (UnknownHostException unknown) {
      throw new IOException("cannot resolve the host", unknown);
    } finally {
      lookup = Lookup.endedAfter(System.nanoTime() - began);
    }
  }

  private void adopt(SocketChannel opened) throws IOException {
    socket = opened;
    if (closed) {
      opened.close();
      throw new ClosedChannelException();
    }
  }
}
