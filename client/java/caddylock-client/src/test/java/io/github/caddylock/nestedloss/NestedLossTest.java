package io.github.caddylock.nestedloss;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.caddylock.nestedloss.Case.Catch;
import io.github.caddylock.nestedloss.Case.Effect;
import io.github.caddylock.nestedloss.Case.Order;
import io.github.caddylock.nestedloss.Case.Pace;
import io.github.caddylock.nestedloss.Case.Wait;
import io.github.caddylock.nestedloss.Director.Result;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.BiPredicate;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Plays every kind of wait against every order in which two nested locks can end. Each test is one
 * promise of "Interrupted blocks" in the manual, and lists the cases that break it.
 */
class NestedLossTest {
  private static final int KEPT_SECONDS = 7;
  private static final Map<Case, Result> RESULTS = new LinkedHashMap<>();

  @BeforeAll
  @Timeout(120)
  static void playAllCases() throws Exception {
    ExecutorService pool = Executors.newFixedThreadPool(8); // The cases mostly wait.
    try {
      Map<Case, Future<Result>> playing = new LinkedHashMap<>();
      Case.all().forEach(row -> playing.put(row, pool.submit(() -> Director.play(row))));
      for (Case row : playing.keySet()) {
        RESULTS.put(row, playing.get(row).get());
      }
    } finally {
      pool.shutdownNow();
    }
  }

  @Test
  void anOuterTaskStopsWhenItsOwnLockEnds() {
    assertAll(
        (row, result) -> row.order() != Order.INNER_ONLY && !isKnownLimit(row),
        (row, result) -> !result.beganNextRound());
  }

  /** The client cannot tell that a task has dropped its only interrupt. */
  private static boolean isKnownLimit(Case row) {
    boolean leavesAtFirstEvent = row.pace() == Pace.PROMPT && row.waits().effect == Effect.ENDS_IT;
    return switch (row.order()) {
      case OUTER_ONLY -> row.waits().dropsInterrupt();
      case OUTER_INNER -> row.waits().dropsInterrupt() && leavesAtFirstEvent;
      case INNER_STOP -> !leavesAtFirstEvent; // The inner block clears the interrupt of stop.
      default -> false;
    };
  }

  @Test
  void anOuterTaskThatCatchesAnInnerLossGoesOnUndisturbed() {
    assertAll(
        (row, result) -> row.order() == Order.INNER_ONLY,
        (row, result) ->
            result.beganNextRound() == (row.catches() == Catch.RUNTIME_EXCEPTIONS)
                && !result.cleanupWasCut());
  }

  @Test
  void theClientsInterruptNeverLeavesTheOutermostBlock() {
    assertAll(
        (row, result) -> row.order() != Order.FOREIGN_BOTH,
        (row, result) -> !endedInterrupted(result));
  }

  @Test
  void theProgramsOwnInterruptOutlastsADoubleLoss() {
    assertAll(
        (row, result) ->
            row.order() == Order.FOREIGN_BOTH
                && row.pace() == Pace.LATE
                && row.waits() == Wait.JOIN,
        (row, result) -> endedInterrupted(result));
  }

  private static boolean endedInterrupted(Result result) {
    return result.wasLeftInterrupted() || result.fromOuter() instanceof InterruptedException;
  }

  @Test
  void noSecondInterruptFollowsAnInterruptedException() {
    assertAll(
        (row, result) ->
            row.order() != Order.FOREIGN_BOTH
                && result.fromInner() instanceof InterruptedException
                && !losesOuterLockInInnerCleanup(row),
        (row, result) -> !result.cleanupWasCut());
  }

  /** The outer task may catch that exception, because it took it for the job's failure. */
  @Test
  void anOuterInterruptOutlastsAnEarlierInterruptedException() {
    assertAll(
        (row, result) ->
            result.fromInner() instanceof InterruptedException && losesOuterLockInInnerCleanup(row),
        (row, result) -> result.cleanupWasCut());
  }

  private static boolean losesOuterLockInInnerCleanup(Case row) {
    boolean innerEndsFirst = row.order() == Order.INNER_OUTER || row.order() == Order.AT_MOST_OUTER;
    return innerEndsFirst && row.pace() == Pace.LINGERS;
  }

  @Test
  void theKeysThatWereNotLostStayLockedForSevenSecondsAfterTheInterrupt() {
    long afterLoss = Director.RENEWAL_SECONDS + KEPT_SECONDS;
    assertFreeAt(Order.OUTER_ONLY, "inner", afterLoss);
    assertFreeAt(Order.INNER_ONLY, "outer", afterLoss);
    assertFreeAt(Order.INNER_STOP, "outer", afterLoss);
    assertFreeAt(Order.CLOSE, "outer", KEPT_SECONDS);
    assertFreeAt(Order.CLOSE, "inner", KEPT_SECONDS);
  }

  private static void assertFreeAt(Order order, String key, long second) {
    assertAll(
        (row, result) -> row.order() == order, (row, result) -> result.freeAt().get(key) == second);
  }

  /** Fails if the promise applies to no case, or is broken in one. */
  private static void assertAll(
      BiPredicate<Case, Result> applies, BiPredicate<Case, Result> promise) {
    List<String> broken = new ArrayList<>();
    int checked = 0;
    for (Case row : RESULTS.keySet()) {
      Result result = RESULTS.get(row);
      if (applies.test(row, result)) {
        checked++;
        if (!promise.test(row, result)) {
          broken.add(row + ": " + result);
        }
      }
    }
    assertThat(checked).isPositive();
    assertThat(broken.stream().limit(10)).as("%d of %d cases", broken.size(), checked).isEmpty();
  }
}
