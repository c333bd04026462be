package io.github.caddylock.nestedloss;

import static io.github.caddylock.Eventually.assertSoon;

import io.github.caddylock.Lock;
import io.github.caddylock.nestedloss.Case.Wait;
import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;

/** Work elsewhere, and the real ways in which the inner task waits for it. */
final class Job implements Closeable {
  /** A task that polls {@code check} waits for this monitor, so it never sees half an event. */
  final Object checkGate = new Object();

  /** How many of those polls have found the lock held. */
  final AtomicInteger passedChecks = new AtomicInteger();

  private final Case row;
  private final CompletableFuture<Void> result = new CompletableFuture<>();
  private final Semaphore permit = new Semaphore(0);
  private SocketChannel channel;
  private Socket socket;
  private Socket peer;

  Job(Case row) throws IOException {
    this.row = row;
    if (row.waits() == Wait.SOCKET || row.waits() == Wait.CHANNEL) {
      connect();
    }
  }

  private void connect() throws IOException {
    try (ServerSocket listener = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      if (row.waits() == Wait.SOCKET) {
        socket = new Socket(listener.getInetAddress(), listener.getLocalPort());
      } else {
        channel = SocketChannel.open(listener.getLocalSocketAddress());
      }
      peer = listener.accept();
      peer.setSoLinger(true, 0); // Hundreds of cases would otherwise keep their ports for a minute.
    }
  }

  void await(Lock lock) throws Exception {
    switch (row.waits()) {
      case SLEEP -> Thread.sleep(Long.MAX_VALUE);
      case GET -> new CompletableFuture<Void>().get();
      case JOIN -> result.join();
      case SEMAPHORE -> permit.acquireUninterruptibly();
      case SOCKET -> socket.getInputStream().read();
      case CHANNEL -> channel.read(ByteBuffer.allocate(1));
      case POLLS_FLAG -> assertSoon("an interrupt", Thread.currentThread()::isInterrupted);
      case POLLS_CHECK -> assertSoon("the job ends", () -> checkAndPoll(lock));
      case RESTORING_LOOP, SWALLOWING_LOOP -> awaitInLoop();
      case RESTORES_AND_THROWS, WRAPS, SWALLOWS -> sleepAndCatch();
    }
  }

  private boolean checkAndPoll(Lock lock) {
    synchronized (checkGate) {
      lock.check();
      passedChecks.incrementAndGet();
    }
    Thread.yield(); // An interrupted thread does not pause between its polls.
    return result.isDone();
  }

  private void awaitInLoop() throws ExecutionException {
    boolean interrupted = false;
    while (true) {
      try {
        result.get();
        interrupted |= Thread.interrupted();
        break;
      } catch (InterruptedException interrupt) {
        interrupted = true;
      }
    }
    if (interrupted && row.waits() == Wait.RESTORING_LOOP) {
      Thread.currentThread().interrupt();
    }
  }

  private void sleepAndCatch() throws Exception {
    try {
      Thread.sleep(Long.MAX_VALUE);
    } catch (InterruptedException interrupt) {
      if (row.waits() == Wait.RESTORES_AND_THROWS) {
        Thread.currentThread().interrupt();
      }
      if (row.waits() != Wait.SWALLOWS) {
        throw row.jobFailure(interrupt);
      }
    }
  }

  /** Ends the waits that an interrupt does not end. */
  void finish() throws IOException {
    result.complete(null);
    permit.release();
    if (socket != null) {
      peer.getOutputStream().write(0);
    }
  }

  @Override
  public void close() throws IOException {
    if (peer != null) {
      peer.close();
      (socket != null ? socket : channel).close();
    }
  }
}
