package io.github.caddylock.internal.core;

import java.util.List;
import java.util.function.BiConsumer;

/** Cancels at every member. A node without pools, which may have taken over, gets no list. */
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
    requireAbilities();
  }

  @Override
  Call transmit(Connection connection, BiConsumer<Call, Reply> onEnd) {
    if (connection.abilities().include(Abilities.POOLS)) {
      return connection.sendList('C', nextTag(), "", arguments(), members, 1, onEnd);
    }

    for (String member : members.keys()) {
      connection.send('C', nextTag(), arguments(), member, (call, reply) -> {});
    }
    return connection.send('C', nextTag(), arguments(), Members.KEY, onEnd);
  }
}
