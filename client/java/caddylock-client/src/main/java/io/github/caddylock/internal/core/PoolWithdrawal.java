package io.github.caddylock.internal.core;

import java.util.List;
import java.util.function.BiConsumer;

/** Cancels at every member. */
final class PoolWithdrawal extends Withdrawal {
  private final Members members;

  PoolWithdrawal(
      Core core,
      Members members,
      long target,
      long lease,
      List<Long> connections,
      Outcome<Void> outcome) {
    super(core, members.label(), target, lease, connections, outcome);
    this.members = members;
  }

  @Override
  Call transmit(Connection connection, BiConsumer<Call, Reply> onEnd) {
    return connection.sendList('C', core.nextTag(), "", arguments(), members, 1, onEnd);
  }
}
