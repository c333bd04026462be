package io.github.caddylock.internal.core;

import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockUnavailableException;
import java.lang.System.Logger.Level;

/**
 * Declares a granted key as a monitored job. The job matters more than its alert, so a failure is
 * only logged.
 */
final class Declaration extends Repeatable {
  private static final long MAX_PATIENCE = 5 * Timer.SECOND;

  private final long interval;
  private final boolean unstarted;
  private final Runnable onEnd;
  private final Timer patience;

  private Declaration(Core core, String key, long interval, boolean unstarted, Runnable onEnd) {
    super(core, 'Q', key);
    this.interval = interval;
    this.unstarted = unstarted;
    this.onEnd = onEnd;
    patience = core.timer(() -> abort(new LockUnavailableException(Connection.LATE, null)));
  }

  /**
   * Starts the declaration, and runs {@code onEnd} within a third of the lease. A job is unstarted
   * while it waits for its other keys. It declares again at its start, and warns only then.
   */
  static void start(Core core, String key, LockOptions options, boolean unstarted, Runnable onEnd) {
    long interval = options.monitor().orElseThrow().toNanos();
    Declaration declaration = new Declaration(core, key, interval, unstarted, onEnd);
    declaration.patience.after(Math.min(MAX_PATIENCE, options.lease().toNanos() / 3));
    declaration.start();
  }

  @Override
  String facts() {
    return (unstarted ? "+outcome=unstarted" : "") + "+monitor=" + Wire.time(interval);
  }

  @Override
  String arguments() {
    return "";
  }

  @Override
  void answered(Call call, Reply reply) {
    if (reply.isError()) {
      failed(Refusals.of(reply));
    } else {
      end();
    }
  }

  @Override
  void failed(RuntimeException cause) {
    if (!unstarted && !(cause instanceof LockClientClosedException)) {
      core.reactor.log(
          Level.WARNING,
          "could not declare the job \"%s\", so it may not be monitored: %s"
              .formatted(key, cause.getMessage()));
    }
    end();
  }

  private void end() {
    patience.cancel();
    onEnd.run();
  }
}
