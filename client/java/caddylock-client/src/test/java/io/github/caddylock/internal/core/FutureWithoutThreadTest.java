package io.github.caddylock.internal.core;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;

/** A task returns a plain future, and no thread can be created to wait for it. */
class FutureWithoutThreadTest extends ScriptedFixture {
  private final ThreadLocal<String> threadLimit =
      new InheritableThreadLocal<>() {
        @Override
        protected String childValue(String parent) {
          throw new OutOfMemoryError();
        }
      };

  @Test
  void theLockIsKeptUntilTheFutureIsDoneAndThenThePollingEnds() throws InterruptedException {
    FutureTask<Void> work = new FutureTask<>(() -> null);
    returnFromTask(work);
    pass(1000);
    assertThat(network.lastRequest()).startsWith("A");

    work.run();
    pass(100);
    assertThat(network.lastRequest()).isEqualTo("R 7 k");
    locks.close();
    pass(1000);
    assertThat(network.timers).isEmpty();
  }

  /** Timers fire under the mutex, where the user's code must not run. */
  @Test
  void theFutureIsNotPolledInsideATimer() throws InterruptedException {
    List<String> callers = new ArrayList<>();
    FutureTask<Void> work =
        new FutureTask<>(() -> null) {
          @Override
          public boolean isDone() {
            StackWalker.getInstance().forEach(frame -> callers.add(frame.getClassName()));
            return super.isDone();
          }
        };
    returnFromTask(work);
    callers.clear();
    work.run();
    pass(100);
    assertThat(callers).isNotEmpty().doesNotContain(Timer.class.getName());
  }

  private void returnFromTask(Future<Void> work) throws InterruptedException {
    network.server = ScriptedNetwork::agree;
    threadLimit.set("on");
    try {
      locks.withLock("k", DEFAULTS, lock -> work);
    } finally {
      threadLimit.remove();
    }
  }
}
