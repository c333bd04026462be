package io.github.caddylock.internal.core;

import io.github.caddylock.LockOptions;
import io.github.caddylock.LockTimeoutException;
import java.util.ArrayList;
import java.util.List;

/** The acquire of a pool. Its key only describes the pool, and is never sent. */
final class PoolWaiter extends Waiter<List<Grant>> {
  private final Members members;

  PoolWaiter(
      Core core, Members members, LockOptions options, Work work, Outcome<List<Grant>> outcome) {
    super(core, members.label(), options, work, endOfWait(core, options), outcome);
    this.members = members;
  }

  @Override
  Call transmit(Connection connection, String wait) {
    String arguments = Wire.time(lease) + " " + wait + " ";
    String take = members.take() > 1 ? "+take=" + members.take() : "";
    String facts = take + note();
    return connection.sendList('A', tag, facts, arguments, members, options.limit(), this::ended);
  }

  @Override
  void decided(Call call, Reply reply) {
    switch (reply.kind) {
      case 'G' -> granted(call, reply);
      case 'T' -> withdraw(new LockTimeoutException(key, null));
      default -> refused(call.connection(), reply);
    }
  }

  @Override
  void abandon(Connection last) {
    members.keys().forEach(member -> core.replay.abandon(abandoned(member, last)));
  }

  /** A server that turned an attempt away may have granted some of several members. */
  @Override
  boolean needsWithdrawal() {
    return super.needsWithdrawal() || (turnedAway && members.take() > 1);
  }

  @Override
  Withdrawal withdrawal(Outcome<Void> cleaned) {
    return new PoolWithdrawal(core, members, tag, lease, oldConnections, cleaned);
  }

  private void granted(Call call, Reply reply) {
    List<Grant> grants = new ArrayList<>();
    for (int index = 0; index < members.keys().size(); index++) {
      String member = members.keys().get(index);
      Long token = reply.tokens.get((long) index);
      Replay.Abandoned unanswered = abandoned(member, call.connection());
      if (token == null) {
        core.replay.abandon(unanswered);
      } else {
        Grant grant = new Grant(core, member, token, options, work, unanswered);
        grant.ofPool = true;
        grants.add(grant);
      }
    }

    grants.forEach(grant -> grant.lease.begin(lease, call.sent(), false));
    outcome.accept(grants, null);
  }

  private void refused(Connection connection, Reply reply) {
    if (!members.keys().contains(reply.key)) {
      reply.key = key;
    }
    refused(connection, reply, members.keys().get(0));
  }
}
