package io.github.caddylock.internal.core;

import io.github.caddylock.LockOptions;
import io.github.caddylock.LockTimeoutException;
import java.util.function.Consumer;

/** The acquire of one key. */
final class KeyWaiter extends Waiter<Grant> {
  /** Without an offer, a candidate that has died with its leader would get the key for a lease. */
  private final boolean wantsOffer;

  KeyWaiter(
      Core core, String key, LockOptions options, Work work, long waitEnd, Outcome<Grant> outcome) {
    super(core, key, options, work, waitEnd, outcome);
    wantsOffer = Wire.CANDIDATE_WAIT.equals(options.maxWait().orElse(null));
  }

  @Override
  Call transmit(Connection connection, String wait) {
    String arguments = Wire.time(lease) + Wire.limitSuffix(options.limit()) + " " + wait + " ";
    String offer = wantsOffer ? "+offer" : "";
    return connection.send('A', tag, offer + note(), arguments, key, this::ended);
  }

  @Override
  void decided(Call call, Reply reply) {
    switch (reply.kind) {
      case 'A' -> granted(call.connection(), reply);
      case 'T' -> timedOut(call.connection());
      default -> refused(call.connection(), reply, key);
    }
  }

  @Override
  void abandon(Connection last) {
    core.replay.abandon(abandoned(key, last));
  }

  @Override
  Withdrawal withdrawal(Outcome<Void> cleaned) {
    return new Withdrawal(core, key, tag, lease, oldConnections, cleaned);
  }

  private void granted(Connection connection, Reply reply) {
    Grant grant = new Grant(core, key, reply.token, options, work, abandoned(key, connection));
    grant.lease.begin(lease, reply.notBefore, mayQueue);
    outcome.accept(grant, null);
  }

  private void timedOut(Connection connection) {
    abandon(connection);
    Consumer<Reply> fail =
        lookup ->
            outcome.accept(
                null,
                new LockTimeoutException(
                    key,
                    lookup == null ? null : lookup.holder,
                    core.grants.exclude(key, options.limit()),
                    lookup == null ? "" : lookup.note));
    if (options.looksUpHolder()) {
      Lookup.who(core, connection, key, options.limit(), fail);
    } else {
      fail.accept(null);
    }
  }
}
