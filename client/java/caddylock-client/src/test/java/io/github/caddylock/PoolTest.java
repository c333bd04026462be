package io.github.caddylock;

import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.caddylock.testing.FakeLockServer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class PoolTest {
  private static final LockOptions DEFAULTS = LockOptions.defaults();
  private static final List<String> POOL = List.of("a", "b", "c");

  private final FakeLockServer server = new FakeLockServer();
  private final LockClient locks = server.client();
  private final LockClient rival = server.client("rival");

  @Test
  void aBadListIsRejectedWithItsCause() {
    List<String> many = IntStream.range(0, 257).mapToObj(Integer::toString).toList();
    assertRejected(List.of(), 1, "empty");
    assertRejected(List.of("a", "b", "a"), 1, "\"a\" is listed twice");
    assertRejected(List.of("a", "b\n"), 1, "LF");
    assertRejected(POOL, 0, "take is 0");
    assertRejected(POOL, 4, "cannot take 4 members of a pool of 3");
    assertRejected(many, 1, "at most 256");
    assertRejected(many.subList(0, 256), 129, "from 1 to 128");
  }

  @Test
  void aFreedMemberGoesToTheFirstCallerThatStillWaits() throws Exception {
    MultiLock all = rival.acquireAll(POOL, DEFAULTS);
    var impatient = locks.acquireAnyAsync(POOL, DEFAULTS.withWait(ofSeconds(5)));
    var cancelled = locks.acquireAnyAsync(POOL, DEFAULTS);
    var next = locks.acquireAnyAsync(POOL, DEFAULTS);
    var last = locks.acquireAnyAsync(POOL, DEFAULTS);

    server.advance(ofSeconds(60));
    cancelled.cancel(false);
    all.locks().get(1).release();

    assertThat(impatient).isCompletedExceptionally();
    assertThat(next.get().key()).isEqualTo("b");
    assertThat(next.get().leaseLeft()).isEqualTo(ofSeconds(30));
    assertThat(last).isNotDone();
  }

  @Test
  void aLostMemberInterruptsTheTaskAndTheOtherStaysLockedForSevenSeconds() throws Exception {
    LockTask<MultiLock, Object, Exception> task =
        held -> {
          server.forceRelease("b");
          server.advance(ofSeconds(10));
          return new CompletableFuture<>().get();
        };

    assertThrows(LockLostException.class, () -> locks.withSome(POOL, 2, DEFAULTS, task));
    assertThat(rival.query("a").leaseLeft()).isEqualTo(ofSeconds(7));
  }

  @Test
  void closeDoesNotReleaseAMemberUnderItsTask() throws Exception {
    LockTask<Lock, Object, RuntimeException> task =
        held -> {
          locks.close();
          return null;
        };

    assertThrows(LockClientClosedException.class, () -> locks.withAny(POOL, DEFAULTS, task));
    assertThat(rival.tryAcquire("a")).isEmpty();
  }

  private void assertRejected(List<String> keys, int take, String cause) {
    assertThat(
            assertThrows(
                IllegalArgumentException.class, () -> locks.acquireSome(keys, take, DEFAULTS)))
        .hasMessageContaining(cause);
  }
}
