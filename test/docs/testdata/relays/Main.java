import io.github.caddylock.LockClient;
import io.github.caddylock.election.Spread;
import io.github.caddylock.election.Term;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;

class Main {
  static final Executor senders = Executors.newCachedThreadPool();
  static Outbox outbox;

  // FORM

  record Outbox(InetSocketAddress address) {
    List<String> next(String shard) {
      return call("next " + shard);
    }

    void send(String message, long token) {
      call("send " + token + " " + message);
    }

    void markSent(List<String> batch, long token) {
      call("mark " + token + " " + String.join(" ", batch));
    }

    List<String> call(String line) {
      try (SocketChannel channel = SocketChannel.open(address)) {
        channel.write(ByteBuffer.wrap((line + "\n").getBytes()));
        String answer = new String(channel.socket().getInputStream().readAllBytes());
        return answer.isEmpty() ? List.of() : List.of(answer.split(" "));
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
  }

  void work(Term term) throws InterruptedException {
    senders.execute(
        () -> {
          while (term.isHeld()) {
            LockSupport.parkNanos(50_000_000);
          }
          outbox.call("ended " + term.token());
        });
    try {
      relay(term);
    } finally {
      senders.execute(() -> outbox.call("returned " + term.token()));
    }
  }

  public static void main(String[] arguments) {
    String[] address = arguments[0].split(":");
    outbox = new Outbox(new InetSocketAddress(address[0], Integer.parseInt(address[1])));
    Queue<Spread> spreads = new ArrayDeque<>();
    for (Scanner input = new Scanner(System.in); input.hasNext(); ) {
      if (input.next().equals("stop")) {
        senders.execute(spreads.remove()::stop);
        continue;
      }
      LockClient locks = LockClient.builder().addresses(input.next()).build();
      Spread spread =
          Spread.builder(locks, "g", List.of("a", "b"))
              .lease(Duration.ofSeconds(input.nextInt()))
              .interval(Duration.ofMillis(100))
              .build();
      spread.start(new Main()::work);
      spreads.add(spread);
    }
  }
}
