package io.github.caddylock.internal.net;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.github.caddylock.LockException;
import io.github.caddylock.internal.core.Reactor;
import io.github.caddylock.internal.core.Timer;
import io.github.caddylock.internal.core.Transport;
import io.github.caddylock.internal.core.Wire;
import java.io.IOException;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.SelectionKey;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;

/** Buffers the lines of one socket. All methods but the two that dial need the reactor's mutex. */
final class SocketTransport implements Transport {
  private static final int WRITE_BUFFER = 16 << 10;

  /** A server that reads nothing usually fails its ping long before this many bytes are queued. */
  private static final int MAX_UNSENT = 64 << 20;

  private final NetworkReactor reactor;
  private final Dialer dialer;
  private final Listener listener;
  private final ByteBuffer in = ByteBuffer.allocate(ByteStream.READ_BUFFER);

  /** The unsent bytes. Small chunks keep the cost of a partial write independent of the backlog. */
  private final Deque<ByteBuffer> out =
      new ArrayDeque<>(List.of(ByteBuffer.allocate(WRITE_BUFFER)));

  private ByteStream stream;
  private SelectionKey key;
  private boolean flushPlanned;
  private boolean writeFailed;
  private boolean heard;
  private boolean closed;

  SocketTransport(NetworkReactor reactor, Dialer dialer, Listener listener) {
    this.reactor = reactor;
    this.dialer = dialer;
    this.listener = listener;
  }

  /** Starts the thread that calls {@link #connect}, or fails the dial. */
  void startDial(Thread thread) {
    try {
      thread.start();
    } catch (OutOfMemoryError noThread) {
      reactor.run(() -> fail(new IOException("cannot start a thread for the dial", noThread)));
    }
  }

  /** Dials on the current thread. */
  void connect() {
    try {
      ByteStream connected = dialer.dial();
      reactor.run(() -> register(connected));
    } catch (IOException | LockException failure) {
      reactor.run(() -> fail(failure));
    } catch (RuntimeException | Error failure) {
      if (failure instanceof Error && Reactor.isOutOfMemory(failure)) {
        throw failure; // A report would need memory too. The dial's timeout ends it.
      }
      // Without the exception's name, the caller's error would seem to be about the server.
      reactor.run(() -> fail(new IOException("the dial ended with " + failure, failure)));
    }
  }

  @Override
  public void write(String line) {
    if (closed || writeFailed) {
      return;
    }
    byte[] bytes = line.getBytes(UTF_8);
    if (out.getLast().remaining() <= bytes.length) {
      out.add(ByteBuffer.allocate(WRITE_BUFFER));
    }
    out.getLast().put(bytes).put((byte) '\n');
    if (out.size() > MAX_UNSENT / WRITE_BUFFER) {
      failSoon(new IOException("the server does not read its requests"));
    } else if (!flushPlanned) {
      flushPlanned = true;
      reactor.flushSoon(this);
    }
  }

  @Override
  public void close() {
    closed = true;
    try {
      if (stream != null && !writeFailed && writeQueued()) {
        stream.finish();
      }
    } catch (IOException broken) {
      // The connection is ending anyway.
    } finally {
      dialer.close();
    }
    reactor.wake(); // A registered socket stays open until the selector runs.
  }

  @Override
  public boolean isOutdated() {
    return dialer.isOutdated();
  }

  @Override
  public long ownTime() {
    return dialer.ownTime();
  }

  @Override
  public boolean awaitsHandshake() {
    return dialer.awaitsHandshake();
  }

  @Override
  public Lookup lookup() {
    return dialer.lookup();
  }

  void flush() {
    if (closed || writeFailed) {
      return;
    }
    try {
      flushPlanned = !writeQueued();
      key.interestOps(SelectionKey.OP_READ | (flushPlanned ? SelectionKey.OP_WRITE : 0));
      if (flushPlanned) {
        reactor.wake();
      }
    } catch (IOException failure) {
      failSoon(failure);
    }
  }

  /** Handles a ready socket, and returns the number of lines that it read. */
  int serve() {
    if (!closed && key.isWritable()) {
      flush();
    }
    if (closed) {
      key.cancel(); // If closing has failed, the socket would be ready forever.
      return 0;
    }
    return read();
  }

  private void register(ByteStream connected) {
    if (closed) {
      return;
    }
    try {
      key = connected.socket.register(reactor.selector, SelectionKey.OP_READ, this);
      stream = connected;
      reactor.wake();
      listener.opened();
    } catch (ClosedChannelException failure) {
      fail(failure);
    }
  }

  private boolean writeQueued() throws IOException {
    while (true) {
      boolean complete = stream.write(out.getFirst().flip());
      out.getFirst().compact();
      if (!complete || out.size() == 1) {
        return complete;
      }
      out.removeFirst();
    }
  }

  private int read() {
    IOException failure = null;
    try {
      stream.read(in);
    } catch (IOException e) {
      failure =
          heard || stream instanceof TlsStream
              ? e
              : new IOException(e.getMessage() + " (no reply: it may expect TLS)", e);
    }
    int lines = deliverLines();
    if (in.position() >= Wire.MAX_LINE) {
      failure = new ProtocolException("a reply is too long");
    }
    if (failure != null) {
      fail(failure);
    }
    return lines;
  }

  private int deliverLines() {
    byte[] bytes = in.array();
    int lines = 0;
    int start = 0;
    for (int i = 0; i < in.position() && i - start < Wire.MAX_LINE && !closed; i++) {
      if (bytes[i] == '\n') {
        int end = i > start && bytes[i - 1] == '\r' ? i - 1 : i;
        heard = true;
        listener.received(new String(bytes, start, end - start, UTF_8));
        start = i + 1;
        lines++;
      }
    }
    in.flip().position(start).compact();
    return lines;
  }

  /**
   * Reports a failed write outside the core's own call. The server's last words may explain it
   * better.
   */
  private void failSoon(IOException failure) {
    writeFailed = true;
    Runnable report =
        () -> {
          serve();
          fail(failure);
        };
    new Timer(reactor, report).after(0);
  }

  private void fail(Exception cause) {
    if (!closed) {
      listener.failed(cause);
    }
  }
}
