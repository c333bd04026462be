package io.github.caddylock.nestedloss;

import static io.github.caddylock.Eventually.assertSoon;
import static java.time.Duration.ofSeconds;

import io.github.caddylock.LockClient;
import io.github.caddylock.nestedloss.Case.Event;
import io.github.caddylock.nestedloss.Case.Pace;
import io.github.caddylock.nestedloss.Case.Wait;
import io.github.caddylock.nestedloss.Program.Phase;
import io.github.caddylock.testing.FakeLockServer;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;

/**
 * Causes the events of one case, each after the program has reacted to the last. The program's
 * waits and interrupts are real, and only the leases follow the fake's clock.
 */
final class Director {
  /** The time between two renewals of the default lease. */
  static final int RENEWAL_SECONDS = 10;

  /** What the program did. {@code freeAt} has the virtual second at which each key is free. */
  record Result(
      boolean beganNextRound,
      boolean cleanupWasCut,
      boolean wasLeftInterrupted,
      Exception fromInner,
      Exception fromOuter,
      Map<String, Long> freeAt) {}

  private final Case row;
  private final FakeLockServer server;
  private final LockClient locks;
  private final LockClient observer;
  private final Job job;
  private final Program program;
  private final List<Thread> callers = new ArrayList<>();
  private final Map<String, Long> freeAt = new HashMap<>();
  private long now;

  private Director(Case row, FakeLockServer server, Job job) {
    this.row = row;
    this.server = server;
    this.job = job;
    locks = server.client();
    observer = server.client();
    program = new Program(row, locks, job);
  }

  static Result play(Case row) throws IOException, InterruptedException {
    try (Job job = new Job(row);
        FakeLockServer server = new FakeLockServer()) {
      return new Director(row, server, job).direct();
    } catch (AssertionError stuck) {
      throw new AssertionError(row.toString(), stuck);
    }
  }

  private Result direct() throws IOException, InterruptedException {
    synchronized (program.busyGate) {
      program.start();
      assertSoon("the inner task begins", () -> program.phase != Phase.STARTING);
      for (Event event : row.order().events) {
        synchronized (job.checkGate) {
          cause(event);
        }
        awaitReaction();
        recordFreeKeys(false);
      }
    }

    job.finish();
    program.nextRound.countDown();
    program.join();
    for (Thread caller : callers) {
      caller.join();
    }
    recordFreeKeys(true);
    return new Result(
        program.beganNextRound,
        program.cleanupWasCut,
        program.wasLeftInterrupted,
        program.fromInner,
        program.fromOuter,
        freeAt);
  }

  private void cause(Event event) {
    switch (event) {
      case LOSE_OUTER -> lose("outer");
      case LOSE_INNER -> lose("inner");
      case LOSE_BOTH -> lose("outer", "inner");
      case PASS_INNER_AT_MOST -> advance(Program.AT_MOST_SECONDS);
      case CLOSE_CLIENT -> callUntilBlocked(locks::close, "CountDownLatch");
      case STOP_ELECTION -> callUntilBlocked(program.election::stop, "CompletableFuture");
      case INTERRUPT -> program.interrupt();
    }
  }

  /** The holder learns of the loss at its next renewal, which is the last step of the clock. */
  private void lose(String... keys) {
    List.of(keys).forEach(server::forceRelease);
    advance(RENEWAL_SECONDS - now % RENEWAL_SECONDS);
  }

  private void advance(long seconds) {
    server.advance(ofSeconds(seconds));
    now += seconds;
  }

  /** Starts a call, and returns when it has ended or waits for the program on such an object. */
  private void callUntilBlocked(Runnable call, String blocker) {
    Thread caller = new Thread(call);
    callers.add(caller);
    caller.start();
    assertSoon(
        "the call waits on a " + blocker,
        () ->
            !caller.isAlive() || String.valueOf(LockSupport.getBlocker(caller)).contains(blocker));
  }

  private void awaitReaction() {
    if (row.pace() != Pace.LATE && row.waits() == Wait.POLLS_CHECK) {
      int before = job.passedChecks.get();
      assertSoon(
          "the task checks its lock",
          () -> job.passedChecks.get() > before || program.phase != Phase.WAITING);
    }
    if (row.pace() == Pace.PROMPT) {
      assertSoon("a woken task leaves its block", () -> program.phase != Phase.WOKEN);
    }
  }

  /** After the program's end, a key that is still held is free when its lease ends. */
  private void recordFreeKeys(boolean hasEnded) throws InterruptedException {
    for (String key : List.of("outer", "inner")) {
      long left = observer.query(key).leaseLeft().toSeconds();
      if (hasEnded || left == 0) {
        freeAt.putIfAbsent(key, now + left);
      }
    }
  }
}
