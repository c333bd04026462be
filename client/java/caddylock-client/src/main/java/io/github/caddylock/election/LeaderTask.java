package io.github.caddylock.election;

/**
 * The work of a leader, or the work on one key of a {@link Spread}.
 *
 * @param <E> the checked exception of the work
 */
@FunctionalInterface
public interface LeaderTask<E extends Exception> {
  /**
   * Does the work of one term. It must end when the thread is interrupted. Its return ends the
   * term, so it must wait for the work that it gives to other threads.
   *
   * <p>The interrupt comes only once, and a {@code catch} or a library can drop it. So let every
   * long loop run only {@code while (term.isHeld())}, also in other threads.
   */
  void lead(Term term) throws E, InterruptedException;
}
