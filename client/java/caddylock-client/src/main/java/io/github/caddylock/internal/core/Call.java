package io.github.caddylock.internal.core;

import java.util.function.BiConsumer;

/**
 * One request on one connection.
 *
 * @param op the request's letter, or W for a holder lookup and B for Q+why
 * @param members the list before the request, or null
 * @param sequence its position among the calls of the connection
 * @param onEnd receives the reply, or null if none can arrive any more
 */
record Call(
    Connection connection,
    char op,
    long tag,
    String key,
    Members members,
    long sent,
    long sequence,
    BiConsumer<Call, Reply> onEnd) {
  char letter() {
    return switch (op) {
      case 'W' -> 'K';
      case 'B' -> 'Q';
      default -> op;
    };
  }

  boolean isAnsweredBy(Reply reply) {
    if (reply.kind == 'B') { // It names no key.
      return reply.tag == tag && op == 'B';
    }
    if (members != null) {
      return reply.tag == tag && reply.op == op && members.fit(reply);
    }
    return reply.op == letter()
        && key.equals(reply.key)
        && (reply.kind == op || "TOME".indexOf(reply.kind) >= 0);
  }

  /** Stops waiting for the reply. */
  void forget() {
    connection.forget(this);
  }
}
