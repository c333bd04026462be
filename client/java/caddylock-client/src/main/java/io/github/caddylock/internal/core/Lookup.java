package io.github.caddylock.internal.core;

import java.util.function.Consumer;

/**
 * Asks for the details of a failed acquire. The answer only improves a message, so there is one
 * short attempt. {@code onEnd} gets the reply, or null.
 */
final class Lookup extends Operation {
  private static final long TIMEOUT = 500 * Timer.MILLISECOND;

  private final char op;
  private final String facts;
  private final String arguments;
  private final Consumer<Reply> onEnd;
  private Call call;

  private Lookup(
      Core core, char op, String facts, String arguments, String key, Consumer<Reply> onEnd) {
    super(core, key);
    this.op = op;
    this.facts = facts;
    this.arguments = arguments;
    this.onEnd = onEnd;
  }

  /** Asks who blocks an acquire with the limit. */
  static void who(Core core, Connection connection, String key, int limit, Consumer<Reply> onEnd) {
    new Lookup(core, 'W', "", "0 who" + Wire.limitSuffix(limit) + " ", key, onEnd)
        .startOn(connection);
  }

  /** Asks why an acquire was denied. Any key shows whether the access token is still known. */
  static void why(Core core, Connection connection, String key, Consumer<Reply> onEnd) {
    new Lookup(core, 'B', "+why", "", key, onEnd).startOn(connection);
  }

  @Override
  long send(Connection connection) {
    call = connection.send(op, core.nextTag(), facts, arguments, key, (sent, reply) -> end(reply));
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
