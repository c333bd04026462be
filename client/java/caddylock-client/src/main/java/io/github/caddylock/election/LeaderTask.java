package io.github.caddylock.election;

/**
 * The work of a leader.
 *
 * @param <E> the checked exception of the work
 */
@FunctionalInterface
public interface LeaderTask<E extends Exception> {
  /**
   * Does the work of one term. It must end when the thread is interrupted. Its return ends the
   * term, so it must wait for the work that it gives to other threads.
   */
  void lead(Term term) throws E, InterruptedException;
}
