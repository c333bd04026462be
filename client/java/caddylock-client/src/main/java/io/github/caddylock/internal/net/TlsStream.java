package io.github.caddylock.internal.net;

import io.github.caddylock.internal.config.Tls;
import io.github.caddylock.internal.net.HandshakeClock.Phase;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.security.GeneralSecurityException;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult;
import javax.net.ssl.SSLException;

/** The bytes of a TLS connection. */
final class TlsStream extends ByteStream {
  private final SSLEngine engine;
  private final ByteBuffer nothing = ByteBuffer.allocate(0);
  private final ByteBuffer incoming;
  private final ByteBuffer outgoing;

  private TlsStream(SocketChannel socket, SSLEngine engine) {
    super(socket);
    this.engine = engine;
    incoming = ByteBuffer.allocate(engine.getSession().getPacketBufferSize());
    outgoing = ByteBuffer.allocate(engine.getSession().getPacketBufferSize()).flip();
  }

  /** Runs the handshake on a blocking socket. */
  static TlsStream handshake(SocketChannel socket, SSLEngine engine, HandshakeClock clock)
      throws IOException {
    TlsStream stream = new TlsStream(socket, engine);
    ByteBuffer unused = ByteBuffer.allocate(READ_BUFFER); // A lock server never speaks first.
    try {
      engine.beginHandshake();
      stream.write(stream.nothing);
      while (engine.getHandshakeStatus() != SSLEngineResult.HandshakeStatus.NOT_HANDSHAKING) {
        clock.enter(Phase.AWAITING_SERVER);
        stream.receive();
        clock.enter(Phase.COMPUTING);
        stream.unwrap(unused);
      }
    } catch (IOException failure) {
      throw new IOException(explain(failure) + ": " + failure.getMessage(), failure);
    }
    return stream;
  }

  /** Names the likely cause of a failed handshake. */
  private static String explain(IOException failure) {
    if (failure.getCause() instanceof GeneralSecurityException) {
      return "cannot verify the server's TLS certificate";
    }
    String cause = Tls.lacksCurves() ? Tls.NO_CURVES : "the server may not speak TLS";
    return "the TLS handshake failed, and " + cause;
  }

  @Override
  void read(ByteBuffer into) throws IOException {
    receive();
    unwrap(into);
  }

  private void receive() throws IOException {
    super.read(incoming);
  }

  private void unwrap(ByteBuffer into) throws IOException {
    incoming.flip();
    try {
      SSLEngineResult result;
      do {
        result = checked(engine.unwrap(incoming, into));
        write(nothing); // A handshake message or a key update may need an answer.
      } while (result.bytesConsumed() > 0 && incoming.hasRemaining());
    } finally {
      incoming.compact();
    }
  }

  @Override
  boolean write(ByteBuffer from) throws IOException {
    while (super.write(outgoing)) {
      if (!from.hasRemaining()
          && engine.getHandshakeStatus() != SSLEngineResult.HandshakeStatus.NEED_WRAP) {
        return true;
      }
      if (checked(wrap(from)).bytesProduced() == 0) {
        return !from.hasRemaining();
      }
    }
    return false;
  }

  @Override
  void finish() throws IOException {
    engine.closeOutbound();
    wrap(nothing);
    super.write(outgoing);
  }

  private SSLEngineResult wrap(ByteBuffer from) throws SSLException {
    try {
      return engine.wrap(from, outgoing.clear());
    } finally {
      outgoing.flip();
    }
  }

  private SSLEngineResult checked(SSLEngineResult result) throws IOException {
    if (result.getStatus() == SSLEngineResult.Status.CLOSED) {
      throw new EOFException(SERVER_CLOSED);
    }
    if (result.getStatus() == SSLEngineResult.Status.BUFFER_OVERFLOW) {
      throw new SSLException("a TLS record is too large");
    }
    for (Runnable task = engine.getDelegatedTask();
        task != null;
        task = engine.getDelegatedTask()) {
      task.run();
    }
    return result;
  }
}
