package io.github.caddylock.testing;

import io.github.caddylock.internal.core.Reactor;
import io.github.caddylock.internal.core.Timer;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.function.BiConsumer;

/** One queue for all pools of the fake, in which a waiter keeps later ones from its members. */
final class FakePools {
  /** A line of a pool's list. */
  record Member(FakeKey key, int limit) {}

  /** An acquire. {@code reply} receives the letter and the fields of each reply. */
  record Demand(
      Object session,
      String id,
      String clientName,
      String note,
      long lease,
      List<Member> members,
      int take,
      BiConsumer<String, String> reply) {}

  private final Reactor reactor;
  private final Timer offers;
  private final Map<String, Demand> queue = new LinkedHashMap<>();
  private final Set<String> offered = new HashSet<>();

  FakePools(Reactor reactor) {
    this.reactor = reactor;
    offers = new Timer(reactor, this::offer);
  }

  /** Grants or queues a demand. A resend keeps its place. */
  void acquire(Demand demand, long wait) {
    queue.put(demand.id, demand);
    offered.remove(demand.id);

    Set<FakeKey> reserved = new HashSet<>();
    queue.values().stream()
        .takeWhile(earlier -> earlier != demand)
        .forEach(earlier -> earlier.members.forEach(member -> reserved.add(member.key)));

    List<Member> chosen = choose(demand, reserved);
    if (chosen.size() == demand.take) {
      grant(demand, chosen);
    } else {
      new Timer(reactor, () -> timeOut(demand)).after(wait);
    }
  }

  void leave(String id) {
    queue.remove(id);
    offered.remove(id);
    offerSoon();
  }

  void dropWaitersOf(Object session) {
    queue.values().removeIf(demand -> demand.session == session);
    offered.retainAll(queue.keySet());
    offerSoon();
  }

  /** After the current step, asks the waiters whose turn has come to resend. */
  void offerSoon() {
    offers.after(0);
  }

  private void offer() {
    Set<FakeKey> reserved = new HashSet<>();
    for (Demand demand : queue.values()) {
      if (demand.members.stream().allMatch(member -> reserved.contains(member.key))) {
        continue; // A spread has hundreds of such waiters.
      }
      if (!offered.contains(demand.id) && choose(demand, reserved).size() == demand.take) {
        offered.add(demand.id);
        demand.reply.accept("O", "-");
      }
      demand.members.forEach(member -> reserved.add(member.key));
    }
  }

  /** Returns the best members that a demand can have now. They may be too few. */
  private List<Member> choose(Demand demand, Set<FakeKey> reserved) {
    String id = demand.id;
    return demand.members.stream()
        .filter(m -> m.key.isHeldBy(id) || (!reserved.contains(m.key) && m.key.isFreeFor(m.limit)))
        .sorted(Comparator.comparingInt(m -> m.key.isHeldBy(id) ? -1 : m.key.holderCount()))
        .limit(demand.take)
        .toList();
  }

  private void grant(Demand demand, List<Member> chosen) {
    StringJoiner grants = new StringJoiner(" ");
    for (Member member : demand.members.stream().filter(chosen::contains).toList()) {
      int index = demand.members.indexOf(member);
      member.key.acquire(
          new FakeKey.Request(
              demand.session,
              demand.id,
              demand.clientName,
              demand.note,
              demand.lease,
              member.limit,
              token -> grants.add(index + ":" + token)),
          Timer.NEVER);
    }

    demand.reply.accept("G", grants.toString());
    leave(demand.id);
  }

  private void timeOut(Demand demand) {
    if (queue.get(demand.id) == demand && !offered.contains(demand.id)) {
      demand.reply.accept("T", "-");
      leave(demand.id);
    }
  }
}
