package io.github.caddylock.internal.core;

import java.util.function.Supplier;

/** Passes on an outcome, or a substitute if it takes too long. The operation itself continues. */
final class Bounded<T> implements Outcome<T> {
  private final Outcome<T> outcome;
  private final Timer timer;
  private boolean reported;

  Bounded(Reactor reactor, long limit, Outcome<T> outcome, Supplier<RuntimeException> ifLate) {
    this.outcome = outcome;
    timer = new Timer(reactor, () -> accept(null, ifLate.get()));
    timer.after(limit);
  }

  /** Fails with the cause once a cleanup has ended, or after {@link Core#CLEANUP_TIMEOUT}. */
  static Outcome<Void> failAfterCleanup(
      Reactor reactor, Outcome<?> outcome, RuntimeException cause) {
    return new Bounded<>(
        reactor, Core.CLEANUP_TIMEOUT, (none, ignored) -> outcome.accept(null, cause), () -> null);
  }

  @Override
  public void accept(T value, RuntimeException failure) {
    if (!reported) {
      reported = true;
      timer.cancel();
      outcome.accept(value, failure);
    }
  }
}
