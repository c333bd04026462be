package io.github.caddylock.internal.core;

import io.github.caddylock.LockLostException;

/** Joins the outcomes of several locks. It reports the failure that matters most to the caller. */
public final class Gathered implements Outcome<Void> {
  private final Outcome<Void> outcome;
  private int missing;
  private RuntimeException worst;

  /** Expects a positive number of outcomes. */
  public Gathered(int count, Outcome<Void> outcome) {
    this.missing = count;
    this.outcome = outcome;
  }

  @Override
  public void accept(Void none, RuntimeException failure) {
    if (worst == null
        || (failure instanceof LockLostException && !(worst instanceof LockLostException))) {
      worst = failure;
    }
    if (--missing == 0) {
      outcome.accept(null, worst);
    }
  }
}
