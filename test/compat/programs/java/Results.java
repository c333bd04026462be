import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Blocks return a list, a stream and a future. */
final class Results {
  public static void main(String[] args) throws Exception {
    try (LockClient locks = LockClient.fromEnvironment()) {
      var soon = LockOptions.defaults().withWait(Duration.ofSeconds(3));
      var rows = locks.withLock("job", soon, lock -> List.of(1, 2));
      System.out.println("rows " + rows);
      System.out.println("stream " + locks.withLock("job", soon, lock -> rows.stream()).toList());

      var pending = new CompletableFuture<String>();
      var result = locks.withLock("job", soon, lock -> pending);
      System.out.println("held " + locks.tryAcquire("job", LockOptions.defaults()).isEmpty());
      pending.complete("done");
      System.out.println("future " + locks.withLock("job", soon, lock -> result.join()));
    }
  }
}

// > rows [1, 2]
// > stream [1, 2]
// > held true
// > future done
