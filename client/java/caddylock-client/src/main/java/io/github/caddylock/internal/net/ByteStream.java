package io.github.caddylock.internal.net;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;

/** The bytes of a cleartext connection. */
class ByteStream {
  /** A read buffer of this size takes a partial line and all that one read can decrypt. */
  static final int READ_BUFFER = 64 << 10;

  static final String SERVER_CLOSED = "the server closed the connection";

  final SocketChannel socket;

  ByteStream(SocketChannel socket) {
    this.socket = socket;
  }

  /** Reads the available bytes. It may deliver some even if it throws. */
  void read(ByteBuffer into) throws IOException {
    if (socket.read(into) < 0) {
      throw new EOFException(SERVER_CLOSED);
    }
  }

  /** Writes as much as the socket takes, and reports whether that was all. */
  boolean write(ByteBuffer from) throws IOException {
    if (from.hasRemaining()) {
      socket.write(from);
    }
    return !from.hasRemaining();
  }

  /** Announces an orderly end, if the socket has room for that. */
  void finish() throws IOException {}
}
