package io.github.caddylock.internal.core;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.caddylock.LeaseTooShortException;
import io.github.caddylock.LockOptions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** An acquire of several keys counts the grants that no server confirms for each key apart. */
class LateGrantsTest extends ScriptedFixture {
  /** The number of grants, or the failure of the acquire. */
  private final List<Object> outcomes = new ArrayList<>();

  private String acquireTag;

  @BeforeEach
  void acquireTwoKeys() {
    network.server = this::answer;
    LockOptions options = DEFAULTS.withWait(Duration.ofHours(1));
    Outcome<List<Grant>> done =
        (grants, failure) -> outcomes.add(failure == null ? grants.size() : failure);
    network.run(
        () -> Acquisition.start(core, List.of("a", "b"), "a", options, new Work(core, null), done));
  }

  @Test
  void lateGrantsOfTheFirstKeyDoNotCountAgainstTheSecond() {
    grantLate("a", 4);
    grant(7, "a");
    grantLate("b", 1);
    grant(7, "b");
    assertThat(network.requests).contains("K 6 30 b");
    assertThat(outcomes).containsExactly(2);
  }

  @Test
  void fiveLateGrantsOfOneKeyFailTheAcquire() {
    grantLate("a", 5);
    assertThat(outcomes).singleElement().isInstanceOf(LeaseTooShortException.class);
  }

  /**
   * Refuses to confirm the token 6. It answers no other renewal, because that reply would show that
   * the next grant is recent.
   */
  private String answer(String request) {
    if (request.startsWith("A")) {
      acquireTag = network.lastTag;
    } else if (request.startsWith("K 6 ")) {
      return "E# K taken" + request.substring(request.lastIndexOf(' '));
    }
    return null;
  }

  private void grantLate(String key, int times) {
    for (int i = 0; i < times; i++) {
      pass(16_000); // This is over half of the lease.
      grant(6, key);
    }
  }

  private void grant(int token, String key) {
    network.lastTag = acquireTag; // Renewals of the first key may have followed the acquire.
    network.reply("A# " + token + " " + key);
  }
}
