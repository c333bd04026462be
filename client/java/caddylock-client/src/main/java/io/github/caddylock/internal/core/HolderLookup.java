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
    new HolderLookup(core, key, limit, onEnd).startOn(connection);
  }

  @Override
  long send(Connection connection) {
    String arguments = "0 who" + Wire.limitSuffix(limit) + " ";
    call = connection.send('W', core.nextTag(), arguments, key, (sent, reply) -> end(reply));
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
