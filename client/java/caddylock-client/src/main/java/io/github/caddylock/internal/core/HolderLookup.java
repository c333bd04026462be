package io.github.caddylock.internal.core;

import java.util.function.Consumer;

/**
 * Asks who holds a key after a failed acquire. The answer only improves a message, so there is one
 * short attempt.
 */
final class HolderLookup extends Operation {
  private static final long TIMEOUT = 500 * Timer.MILLISECOND;

  private final int limit;
  private final Consumer<Reply> onEnd;
  private Call call;

  private HolderLookup(Core core, String key, int limit, Consumer<Reply> onEnd) {
    super(core, key);
    this.limit = limit;
    this.onEnd = onEnd;
  }

  /** Asks who blocks an acquire with the limit. {@code onEnd} gets the reply, or null. */
  static void start(
      Core core, Connection connection, String key, int limit, Consumer<Reply> onEnd) {
    if (connection.tooOld) {
      onEnd.accept(null);
      return;
    }
    Consumer<Reply> orHolder =
        reply -> {
          if (limit > 1 && reply != null && reply.isBadLease()) {
            start(core, connection, key, 1, onEnd); // An older server can only name the holder.
          } else {
            onEnd.accept(reply);
          }
        };
    new HolderLookup(core, key, limit, orHolder).startOn(connection);
  }

  @Override
  long send(Connection connection) {
    call =
        connection.send(
            'W',
            core.nextTag(),
            "0 who" + Wire.limitSuffix(limit) + " ",
            key,
            (sent, reply) -> {
              connection.tooOld |= limit == 1 && reply != null && reply.isBadLease();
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
