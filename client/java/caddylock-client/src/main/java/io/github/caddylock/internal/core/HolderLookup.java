package io.github.caddylock.internal.core;

import java.util.function.Consumer;

/**
 * Asks who holds a key after a failed acquire. The answer only improves a message, so there is one
 * short attempt.
 */
final class HolderLookup extends Operation {
  private static final long TIMEOUT = 500 * Timer.MILLISECOND;

  private final Consumer<Reply> onEnd;
  private Call call;

  private HolderLookup(Core core, String key, Consumer<Reply> onEnd) {
    super(core, key);
    this.onEnd = onEnd;
  }

  /** Passes the reply to {@code onEnd}, or null if there is none. */
  static void start(Core core, Connection connection, String key, Consumer<Reply> onEnd) {
    if (connection.tooOld) {
      onEnd.accept(null);
    } else {
      new HolderLookup(core, key, onEnd).startOn(connection);
    }
  }

  @Override
  long send(Connection connection) {
    call =
        connection.send(
            'W',
            core.nextTag(),
            "0 who ",
            key,
            (sent, reply) -> {
              connection.tooOld |= reply != null && reply.isBadLease();
              end(reply);
            });
    return TIMEOUT;
  }

  @Override
  void late() {
    end(null);
  }

  @Override
  void abort(RuntimeException cause) {
    end(null);
  }

  private void end(Reply reply) {
    if (call != null) {
      call.forget();
    }
    if (finish()) {
      onEnd.accept(reply);
    }
  }
}
