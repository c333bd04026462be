package io.github.caddylock.shedlock;

import static io.github.caddylock.shedlock.CaddylockLockProvider.token;
import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.KeepAliveLockProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LeaseTest extends VirtualTimeFixture {
  @ParameterizedTest
  @CsvSource({"0, 1, 0", "5, 0, 5", "5, 2, 3", "5, 5, 0", "5, 7, 0", "10, 1, 9"})
  void unlockKeepsTheRestOfLockAtLeastFor(int atLeast, int worked, int rest) throws Exception {
    SimpleLock lock = lockJob(10, atLeast);
    advance(worked);
    assertThat(jobLeaseLeft()).hasMinutes(10 - worked);
    lock.unlock();
    assertThat(jobLeaseLeft()).hasMinutes(rest);
    assertThat(warnings).isEmpty();
  }

  @Test
  void clockSetBackDoesNotStretchLockAtLeastFor() throws Exception {
    SimpleLock lock = lockJob(10, 5);
    moveWallClock(-60);
    lock.unlock();
    assertThat(jobLeaseLeft()).hasMinutes(5);
  }

  @Test
  void extensionCanShortenBothTimes() throws Exception {
    SimpleLock lock =
        lockJob(10, 9).extend(Duration.ofMinutes(2), Duration.ofMinutes(1)).orElseThrow();
    assertThat(jobLeaseLeft()).hasMinutes(2);
    lock.unlock();
    assertThat(jobLeaseLeft()).hasMinutes(1);
  }

  @Test
  void prefixesSeparateApplications() throws Exception {
    lockJob(10, 0);
    assertThat(new CaddylockLockProvider(client, "shop/").lock(config("job", 3, 0))).isPresent();
    assertThat(client.query("shop/job").leaseLeft()).hasMinutes(3);
  }

  @Test
  void keepAliveOutlastsLockAtMostForWithOneToken() throws Exception {
    var timer = new ScheduledThreadPoolExecutor(1);
    try {
      SimpleLock lock =
          new KeepAliveLockProvider(provider, timer).lock(config("job", 60, 40)).orElseThrow();
      for (int i = 0; i < 5; i++) {
        advance(30);
        Runnable extension = timer.getQueue().element();
        timer.remove(extension);
        CompletableFuture.runAsync(extension).join();
        assertThat(jobLeaseLeft()).hasMinutes(60);
        assertThat(token("job")).isEqualTo(client.query("shedlock/job").token());
      }
      lock.unlock();
      assertThat(jobLeaseLeft()).isZero();
    } finally {
      timer.shutdownNow();
    }
  }
}
