package io.github.caddylock.election;

import static java.lang.System.Logger.Level.ERROR;

import io.github.caddylock.LockClientClosedException;
import java.util.concurrent.CompletableFuture;

/** Runs a candidate or a replica on a daemon thread. */
final class Background {
  /** The whole life of a candidate or a replica. */
  interface Life {
    void run() throws Exception;
  }

  private static final System.Logger LOG = System.getLogger("io.github.caddylock");

  private Background() {}

  /** Returns the outcome. A failure is also logged, because no caller may be waiting for it. */
  static CompletableFuture<Void> start(String threadName, String subject, Life life) {
    CompletableFuture<Void> outcome = new CompletableFuture<>();
    Thread thread = new Thread(() -> runFor(outcome, subject, life), threadName);
    thread.setDaemon(true);
    thread.start();
    return outcome;
  }

  private static void runFor(CompletableFuture<Void> outcome, String subject, Life life) {
    try {
      life.run();
      outcome.complete(null);
    } catch (LockClientClosedException e) {
      outcome.completeExceptionally(e);
    } catch (Exception | Error e) {
      try {
        LOG.log(ERROR, "this process has left " + subject, e);
      } finally {
        outcome.completeExceptionally(e);
      }
    }
  }
}
