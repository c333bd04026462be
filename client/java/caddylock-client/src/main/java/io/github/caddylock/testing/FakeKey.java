package io.github.caddylock.testing;

import io.github.caddylock.internal.core.Reactor;
import io.github.caddylock.internal.core.Timer;
import io.github.caddylock.internal.core.Wire;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/** The holders and the queue of one key in the fake. */
final class FakeKey {
  /** An acquire. {@code onEnd} receives its token, or 0 after a timeout. */
  record Request(
      Object session,
      String id,
      String clientName,
      String note,
      long lease,
      int limit,
      Consumer<Long> onEnd) {}

  /** The fields of a W reply, and the note of the holder or waiter that they describe. */
  record Blocker(String fields, String note) {}

  private record Hold(Request request, long since, Timer expiry) {}

  private record Waiting(Request request, long since) {}

  private final Reactor reactor;
  private final LongSupplier tokens;
  private final Runnable onChange;
  private final TreeMap<Long, Hold> holders = new TreeMap<>();
  private final List<Waiting> queue = new ArrayList<>();

  FakeKey(Reactor reactor, LongSupplier tokens, Runnable onChange) {
    this.reactor = reactor;
    this.tokens = tokens;
    this.onChange = onChange;
  }

  void acquire(Request request, long wait) {
    for (var held : holders.entrySet()) {
      if (held.getValue().request.id.equals(request.id)) { // The client has resent it.
        renew(held.getKey(), request.lease);
        request.onEnd.accept(held.getKey());
        return;
      }
    }

    queue.removeIf(waiting -> waiting.request.id.equals(request.id));
    queue.add(new Waiting(request, reactor.now()));
    grantWaiters();
    new Timer(reactor, () -> timeOut(request)).after(wait);
  }

  void cancel(String id) {
    queue.removeIf(waiting -> waiting.request.id.equals(id));
    holders.values().removeIf(hold -> hold.request.id.equals(id));
    grantWaiters();
  }

  void dropWaitersOf(Object session) {
    queue.removeIf(waiting -> waiting.request.session == session);
    grantWaiters();
  }

  boolean isHeldBy(String id) {
    return holders.values().stream().anyMatch(hold -> hold.request.id.equals(id));
  }

  boolean isFreeFor(int limit) {
    return queue.isEmpty() && admits(limit);
  }

  int holderCount() {
    return holders.size();
  }

  /** Returns the place of a token among the holders, from 1, or 0 if it does not hold the key. */
  int rank(long token) {
    return holders.containsKey(token) ? holders.headMap(token, true).size() : 0;
  }

  /** Returns the error code for a token that does not hold the key. */
  Optional<String> refusal(long token) {
    return holders.containsKey(token)
        ? Optional.empty()
        : Optional.of(holders.isEmpty() ? "not-held" : "taken");
  }

  void renew(long token, long lease) {
    holders.get(token).expiry.after(lease);
  }

  void release(long token) {
    Optional.ofNullable(holders.remove(token)).ifPresent(hold -> hold.expiry.cancel());
    grantWaiters();
  }

  void releaseAll() {
    List.copyOf(holders.keySet()).forEach(this::release);
  }

  /** Returns the fields of a Q reply. */
  String status() {
    long left =
        holders.values().stream()
            .mapToLong(hold -> hold.expiry.due() - reactor.now())
            .max()
            .orElse(0);
    return (holders.isEmpty() ? 0 : holders.lastKey()) + " " + Wire.time(left) + " " + queue.size();
  }

  Blocker blocker(int limit) {
    if (holders.isEmpty()) {
      return new Blocker("0 0 0 -", "");
    }
    if (admits(limit) && !queue.isEmpty()) {
      Waiting first = queue.get(0);
      String age = Wire.time(reactor.now() - first.since);
      String fields = "0 " + queue.size() + " " + age + " " + first.request.clientName;
      return new Blocker(fields, first.request.note);
    }
    Hold oldest = holders.firstEntry().getValue();
    String fields =
        "%s %s %s %s"
            .formatted(
                holders.firstKey(),
                holders.size(),
                Wire.time(reactor.now() - oldest.since),
                oldest.request.clientName);
    return new Blocker(fields, oldest.request.note);
  }

  private void timeOut(Request request) {
    if (queue.removeIf(waiting -> waiting.request == request)) {
      request.onEnd.accept(0L);
      grantWaiters();
    }
  }

  private void grantWaiters() {
    while (!queue.isEmpty() && admits(queue.get(0).request.limit)) {
      Request request = queue.remove(0).request;
      long token = tokens.getAsLong();
      holders.put(
          token, new Hold(request, reactor.now(), new Timer(reactor, () -> release(token))));
      renew(token, request.lease);
      request.onEnd.accept(token);
    }
    onChange.run();
  }

  private boolean admits(int limit) {
    return holders.size() < limit
        && holders.values().stream().allMatch(hold -> holders.size() < hold.request.limit);
  }
}
