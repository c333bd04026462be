package io.github.caddylock.internal.net;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.caddylock.TestLogger;
import io.github.caddylock.internal.core.Transport;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A socket whose dial or close runs out of threads or memory. The test plays the I/O thread. */
@Timeout(120)
class SocketTransportTest implements Transport.Listener {
  @AutoClose("stop")
  private final NetworkReactor reactor =
      new NetworkReactor(Internals.settings(), null, new TestLogger(message -> {}));

  private final List<String> events = new ArrayList<>();
  @AutoClose private ServerSocket server;
  @AutoClose private Dialer dialer;
  private SocketTransport transport;

  @BeforeEach
  void listen() throws IOException {
    server = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"));
    String address = "127.0.0.1:" + server.getLocalPort();
    dialer = new Dialer(address, Internals.settings(), null, new HandshakeClock(System::nanoTime));
    transport = new SocketTransport(reactor, dialer, this);
  }

  @Test
  void aDialFailsIfItsThreadCannotStart() {
    transport.startDial(
        new Thread() {
          @Override
          public void start() {
            throw new OutOfMemoryError();
          }
        });
    assertThat(events).containsExactly("cannot start a thread for the dial");
  }

  @Test
  void aCloseWhoseLastWriteRunsOutOfMemoryStillClosesTheSocket() {
    transport.connect();
    SelectionKey key = reactor.selector.keys().iterator().next();
    ByteStream failing =
        new ByteStream(null) {
          @Override
          boolean write(ByteBuffer from) {
            throw new OutOfMemoryError();
          }
        };
    Internals.set(transport, "stream", failing);
    assertThrows(OutOfMemoryError.class, transport::close);
    assertThat(key.channel().isOpen()).isFalse();
  }

  @Test
  void aSocketThatAFailedCloseHasLeftOpenIsNoLongerSelected() {
    transport.connect();
    SelectionKey key = reactor.selector.keys().iterator().next();
    Internals.set(transport, "closed", true);
    transport.serve();
    assertThat(key.isValid()).isFalse();
  }

  @Override
  public void opened() {}

  @Override
  public void received(String line) {}

  @Override
  public void failed(Exception cause) {
    events.add(cause.getMessage());
  }
}
