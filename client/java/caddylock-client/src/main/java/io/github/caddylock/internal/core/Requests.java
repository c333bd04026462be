package io.github.caddylock.internal.core;

import io.github.caddylock.HolderDetails;
import io.github.caddylock.KeyStatus;
import io.github.caddylock.LockClientClosedException;
import java.util.function.Consumer;

/** The requests that name a key and need no {@link Grant}. */
public final class Requests {
  private Requests() {}

  /** Asks for the state of a key. */
  public static Cancellable query(Core core, String key, Outcome<KeyStatus> outcome) {
    return start(
        core,
        'Q',
        "",
        "",
        key,
        outcome,
        reply -> outcome.accept(reply.status, Refusals.forToken(reply, 0)));
  }

  /** Asks for the holder of a key, which is null for a free key. */
  public static Cancellable holder(Core core, String key, Outcome<HolderDetails> outcome) {
    Consumer<Reply> onReply =
        reply ->
            outcome.accept(
                reply.holder == null ? null : new HolderDetails(reply.holder, reply.note),
                Refusals.forToken(reply, 0));
    return start(core, 'W', "", "0 who ", key, outcome, onReply);
  }

  /** Asks for the rank of a token. It fails at a server that is too old to name one. */
  static Cancellable rank(Core core, String key, long token, Outcome<Rank> outcome) {
    Consumer<Reply> onReply = reply -> outcome.accept(reply.rank(), Refusals.forRank(reply));
    return start(core, 'W', "+rank=" + token, "0 who ", key, outcome, onReply);
  }

  /** Renews by key and token. */
  public static Cancellable renew(
      Core core, String key, long token, long lease, Outcome<Void> outcome) {
    // A block may extend its own lock while the closing client waits for it.
    Grant own = core.isClosing() ? core.grants.find(key, token) : null;
    if (own != null) {
      return own.lease.renew(lease, outcome);
    }
    Consumer<Reply> onReply = reply -> outcome.accept(null, Refusals.forToken(reply, token));
    return start(core, 'K', "", token + " " + Wire.time(lease) + " ", key, outcome, onReply);
  }

  /** Releases by key and token, at once or after a delay. */
  public static void release(Core core, String key, long token, long delay, Outcome<Void> outcome) {
    // A block may give its own lock back while the closing client waits for it.
    Grant own = core.grants.find(key, token);
    if (core.isClosing() && own == null) {
      outcome.accept(null, new LockClientClosedException());
      return;
    }

    Release release = new Release(core, key, token, delay == 0 ? 0 : core.now() + delay, outcome);
    release.endsRun = delay != 0;
    if (own == null) {
      release.startWithUnknownLease();
    } else {
      release.outlastsRefusal = true;
      release.start(own.lease.left());
    }
  }

  private static Cancellable start(
      Core core,
      char op,
      String facts,
      String arguments,
      String key,
      Outcome<?> outcome,
      Consumer<Reply> onReply) {
    Repeatable request =
        new Repeatable(core, op, key) {
          @Override
          String facts() {
            return facts;
          }

          @Override
          String arguments() {
            return arguments;
          }

          @Override
          void answered(Call call, Reply reply) {
            onReply.accept(reply);
          }

          @Override
          void failed(RuntimeException cause) {
            outcome.accept(null, cause);
          }
        };
    request.start();
    return request::abort;
  }
}
