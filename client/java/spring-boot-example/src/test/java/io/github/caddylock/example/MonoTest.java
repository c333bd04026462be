package io.github.caddylock.example;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import io.github.caddylock.testing.FakeLockServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;

/** The recipe of docs/use/blocks.md. An acquire that returns shows that the key was released. */
@Timeout(value = 180, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class MonoTest {
  @AutoClose private final FakeLockServer server = new FakeLockServer();
  private final LockClient client = server.client();

  static <T> Mono<T> locked(LockClient locks, String key, Function<Lock, Mono<T>> work) {
    Mono<Lock> grant =
        Mono.fromFuture(() -> locks.acquireAsync(key, LockOptions.defaults()))
            .doOnDiscard(Lock.class, Lock::releaseAsync); // It crossed a cancellation.
    return Mono.usingWhen(grant, work, lock -> Mono.fromFuture(lock::releaseAsync, true));
  }

  @ParameterizedTest
  @ValueSource(strings = {"value", "error", "cancellation"})
  void keyIsHeldFromTheSubscriptionToTheEnd(String end) throws InterruptedException {
    var token = new CompletableFuture<Long>();
    var work = new CompletableFuture<String>();
    Mono<String> mono =
        locked(
            client,
            "k",
            lock -> Mono.fromFuture(work).doOnRequest(n -> token.complete(lock.token())));
    assertThat(client.holder("k")).isEmpty();

    var result = mono.toFuture();
    assertThat(token.join()).isEqualTo(client.query("k").token());
    switch (end) {
      case "value" -> work.complete("done");
      case "error" -> work.completeExceptionally(new IOException());
      default -> result.cancel(false);
    }
    client.acquire("k").close();
  }

  @Test
  void cancellationAroundTheGrantLeavesNoLock() throws InterruptedException {
    for (int round = 0; round < 2000; round++) {
      Lock rival = client.acquire("k");
      var waiter = locked(client, "k", lock -> Mono.just("done")).subscribe();
      rival.close();
      waiter.dispose();
    }
    client.acquire("k").close();
  }

  @Test
  void manualShowsThisRecipe() throws IOException {
    String page = Files.readString(Path.of("../../../docs/use/blocks.md"));
    assertThat(Files.readString(Path.of("src/test/java/io/github/caddylock/example/MonoTest.java")))
        .contains(page.split("```java\n")[1].split("```")[0].indent(2));
  }
}
