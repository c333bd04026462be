package io.github.caddylock.nestedloss;

import static io.github.caddylock.Eventually.assertSoon;
import static java.time.Duration.ofSeconds;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import io.github.caddylock.election.Election;
import io.github.caddylock.nestedloss.Case.Effect;
import io.github.caddylock.nestedloss.Case.End;
import io.github.caddylock.nestedloss.Case.Order;
import io.github.caddylock.nestedloss.Case.Pace;
import java.util.concurrent.CountDownLatch;

/**
 * The user's program, on a thread of its own. Its outer task is one round of a loop, which runs a
 * job under an inner lock, cleans up and pauses.
 */
final class Program extends Thread {
  static final int AT_MOST_SECONDS = 2;

  /** How far the inner task has come. */
  enum Phase {
    STARTING,
    WAITING,
    WOKEN,
    /** The outer task pauses, or has ended. */
    LEFT
  }

  /**
   * A late or lingering task waits for this monitor until the last event. That leaves its interrupt
   * status alone, as computing does.
   */
  final Object busyGate = new Object();

  /** The end of the outer task's pause. */
  final CountDownLatch nextRound = new CountDownLatch(1);

  final Election election;
  volatile Phase phase = Phase.STARTING;

  // Read these after the thread has ended.
  boolean beganNextRound;
  boolean cleanupWasCut;
  boolean wasLeftInterrupted;
  Exception fromInner;
  Exception fromOuter;

  private final Case row;
  private final LockClient locks;
  private final Job job;

  Program(Case row, LockClient locks, Job job) {
    this.row = row;
    this.locks = locks;
    this.job = job;
    election = Election.of(locks, "outer");
    setDaemon(true);
  }

  @Override
  public void run() {
    try {
      if (row.order() == Order.INNER_STOP) {
        election.run(term -> outerTask());
      } else {
        locks.withLock("outer", LockOptions.defaults(), lock -> outerTask());
      }
    } catch (Exception failure) {
      fromOuter = failure;
    } finally {
      wasLeftInterrupted = Thread.interrupted();
      phase = Phase.LEFT;
    }
  }

  private Void outerTask() throws Exception {
    try {
      innerBlock();
    } catch (Exception failure) {
      if (!row.catches().covers(failure)) {
        throw failure;
      }
    }
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }

    phase = Phase.LEFT;
    nextRound.await();
    Thread.sleep(0); // A latch that has opened can miss an interrupt that came just before.
    beganNextRound = true;
    return null;
  }

  private void innerBlock() throws Exception {
    LockOptions options = LockOptions.defaults();
    if (row.order() == Order.AT_MOST_OUTER) {
      options = options.withAtMost(ofSeconds(AT_MOST_SECONDS));
    }
    try {
      locks.withLock("inner", options, this::innerTask);
    } catch (Exception failure) {
      fromInner = failure;
      throw failure;
    } finally {
      cleanUp();
    }
  }

  private void cleanUp() throws InterruptedException {
    try {
      Thread.sleep(1);
    } catch (InterruptedException interrupt) {
      cleanupWasCut = true;
      throw interrupt;
    }
  }

  private Void innerTask(Lock lock) throws Exception {
    phase = Phase.WAITING;
    try {
      stayBusyIf(Pace.LATE);
      job.await(lock);
    } finally {
      phase = Phase.WOKEN;
      stayBusyIf(Pace.LINGERS);
      if (row.end() == End.CHECKS) {
        lock.check();
      }
    }
    if (row.end() == End.THROWS_UNCHECKED || row.end() == End.THROWS_CHECKED) {
      throw row.jobFailure(null);
    }
    return null;
  }

  private void stayBusyIf(Pace pace) {
    if (row.pace() == pace) {
      synchronized (busyGate) {
        // Entering the monitor was the wait.
      }
    }
  }

  /** Lets the inner task's wait meet one interrupt before the next arrives. */
  @Override
  public void interrupt() {
    super.interrupt();
    if (Thread.currentThread() == this || row.pace() == Pace.LATE) {
      return;
    }
    if (row.waits().effect == Effect.ENDS_IT) {
      assertSoon("the wait ends", () -> phase != Phase.WAITING);
    } else if (row.waits().effect == Effect.IS_HIDDEN) {
      assertSoon("the wait hides the interrupt", () -> !isInterrupted());
    }
  }
}
