package io.github.caddylock;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.time.Duration.ofHours;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class BlockedWriteTest {
  private static final int REQUESTS = 10_000;

  @Test
  void aServerThatDoesNotReadBlocksNoCallerAndLaterGetsEveryLine() throws Exception {
    String key = "k".repeat(1000);
    try (ServerSocket listener = new ServerSocket(0, 2, InetAddress.getByName("127.0.0.1"));
        LockClient locks =
            LockClient.builder()
                .addresses("127.0.0.1:" + listener.getLocalPort())
                .pingInterval(ofHours(1))
                .dialTimeout(ofHours(1))
                .build();
        Socket socket = listener.accept()) {
      BufferedReader in = new BufferedReader(new InputStreamReader(socket.getInputStream(), UTF_8));
      assertThat(in.readLine()).startsWith("H ");
      assertThat(in.readLine()).startsWith("K#1 0 can ");
      socket.getOutputStream().write("H lock/1 active - 1\nF monitor\n".getBytes(UTF_8));
      LockOptions options = LockOptions.defaults().withoutHolderLookup();
      List<CompletableFuture<Lock>> futures =
          Stream.generate(() -> locks.acquireAsync(key, options)).limit(REQUESTS).toList();
      for (int i = 0; i < REQUESTS; i++) {
        String reply = in.readLine().replace("A#", "T#").replace(" 30 0 ", " ") + "\n";
        socket.getOutputStream().write(reply.getBytes(UTF_8));
      }
      futures.forEach(
          future ->
              assertInstanceOf(
                  LockTimeoutException.class, future.handle((lock, failure) -> failure).join()));
    }
  }
}
