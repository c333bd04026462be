package io.github.caddylock.internal.core;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockLostException;
import io.github.caddylock.LockOptions;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DeclarationTest extends ScriptedFixture {
  private static final LockOptions MONITORED = DEFAULTS.withMonitor(ofSeconds(60));

  private String answer;

  @BeforeEach
  void answerRequests() {
    network.server =
        request -> {
          String key = request.substring(request.lastIndexOf(' ') + 1);
          return request.startsWith("Q") ? answer : request.charAt(0) + "# 7 " + key;
        };
  }

  @Test
  void aBlockDeclaresTheCallersFirstKeyAndReportsItsOutcome() throws Exception {
    answer = "Q# 0 0 0 k";
    String beforeTask =
        locks.withLocks(List.of("k", "a", "z"), MONITORED, held -> network.lastRequest());
    assertThat(beforeTask).isEqualTo("Q+monitor=60 k");
    assertThat(network.requests).contains("R+outcome=ok 7 k");
    assertThat(network.warnings).isEmpty();
  }

  @Test
  void aRefusalCausesOneWarning() throws Exception {
    answer = "E# Q too-many-jobs k";
    assertThat(locks.acquire("k", MONITORED).isHeld()).isTrue();
    assertThat(network.warnings).singleElement().asString().contains("caddylock unmonitor");
  }

  @ParameterizedTest
  @CsvSource({"3, 1000", "60, 5000"})
  void anUnansweredDeclarationDelaysTheLockOnlyBriefly(long lease, long patience) {
    var lock = locks.acquireAsync("k", MONITORED.withLease(ofSeconds(lease)));
    pass(patience - 1);
    assertThat(lock).isNotDone();
    pass(1);
    assertThat(lock.getNow(null).isHeld()).isTrue();
    assertThat(network.warnings).singleElement().asString().contains("may not be monitored");
  }

  @Test
  void cancellingDuringTheDeclarationReleasesTheKey() {
    locks.acquireAsync("k", MONITORED).cancel(false);
    assertThat(network.lastRequest()).isEqualTo("R 7 k");
  }

  @Test
  void closingDuringTheDeclarationReleasesTheKey() {
    var lock = locks.acquireAsync("k", MONITORED);
    locks.close();
    assertThatThrownBy(lock::get).hasCauseInstanceOf(LockClientClosedException.class);
    assertThat(network.lastRequest()).isEqualTo("R 7 k");
    assertThat(network.warnings).isEmpty();
  }

  @Test
  void aLockThatExpiresInAPauseDuringTheDeclarationIsNotReturned() {
    var lock = locks.acquireAsync("k", MONITORED);
    network.pause = 31 * Timer.SECOND;
    pass(1);
    assertThatThrownBy(lock::get).hasCauseInstanceOf(LockLostException.class);
  }

  @Test
  void anIntervalOutOfRangeAndAPoolAreRejected() {
    var invalid = IllegalArgumentException.class;
    assertThrows(invalid, () -> DEFAULTS.withMonitor(ofMillis(999)));
    assertThrows(invalid, () -> DEFAULTS.withMonitor(ofSeconds(1L << 31, 1)));
    assertThrows(invalid, () -> locks.acquireAny(List.of("k"), MONITORED));
    assertThrows(invalid, () -> locks.acquireAnyAsync(List.of("k"), MONITORED));
    assertThat(network.requests).isEmpty();
  }
}
