package io.github.caddylock.internal.core;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Iterator;
import java.util.List;

/**
 * Sends a new active node the releases and cancellations that it may have missed. Repeating them is
 * harmless.
 */
final class Replay {
  private static final long RELEASE_WINDOW = 5 * Timer.SECOND;
  private static final int MAX_RELEASES = 1 << 16;
  private static final int MAX_ABANDONED = 1024;

  /** Releases go out in batches, so that new requests do not queue behind thousands of them. */
  private static final int BATCH = 64;

  /**
   * An acquire with an unanswered attempt, which a partitioned node may have granted. {@code last}
   * may be null.
   */
  record Abandoned(String key, long tag, List<Long> oldConnections, Connection last, long lease) {}

  private record Cancellation(Abandoned acquire, long expires) {}

  private record Released(String key, long token, long expires) {}

  private final Core core;
  private final Deque<Released> releases = new ArrayDeque<>();
  private final Deque<Cancellation> cancellations = new ArrayDeque<>();
  private long lastGeneration;
  private String lastAddress = "";
  private long changes;
  private long completedFor;

  Replay(Core core) {
    this.core = core;
  }

  void released(String key, long token) {
    long now = core.now();
    releases.addFirst(new Released(key, token, now + RELEASE_WINDOW));
    trimReleases(now);
  }

  void clear() {
    releases.clear();
    cancellations.clear();
  }

  /** Remembers an acquire for the length of its lease. It ignores null. */
  void abandon(Abandoned acquire) {
    if (acquire == null) {
      return;
    }
    long now = core.now();
    cancellations.removeIf(old -> old.expires <= now);
    if (cancellations.size() == MAX_ABANDONED) {
      cancellations.remove();
    }
    cancellations.add(new Cancellation(acquire, now + acquire.lease));
  }

  /**
   * A connection can break during a replay, so each active one starts its own until one completes.
   */
  void startIfNeeded(Connection active) {
    int newer =
        active.generation != lastGeneration
            ? Long.compare(active.generation, lastGeneration)
            : lastAddress.compareTo(active.link.address);
    if (newer < 0) {
      return;
    }
    if (newer > 0 && lastGeneration != 0) {
      changes++;
    }
    lastGeneration = active.generation;
    lastAddress = active.link.address;
    if (completedFor != changes && active.replayedFor != changes) {
      active.replayedFor = changes;
      cancellations.forEach(cancellation -> cancel(active, cancellation.acquire));
      trimReleases(core.now());
      sendBatch(active, List.copyOf(releases).iterator(), changes);
    }
  }

  private static void cancel(Connection active, Abandoned acquire) {
    active.giveUp(acquire.oldConnections);
    if (acquire.last != null && acquire.last.isClosed()) {
      active.giveUp(List.of(acquire.last.number));
    }
    active.post('C', acquire.tag, acquire.key);
  }

  private void sendBatch(Connection active, Iterator<Released> rest, long change) {
    if (!active.isInUse()) {
      return;
    }
    for (int i = 0; i < BATCH && rest.hasNext(); i++) {
      Released release = rest.next();
      active.post('R', release.token, release.key);
    }
    if (rest.hasNext()) {
      core.timer(() -> sendBatch(active, rest, change)).after(Timer.MILLISECOND);
      return;
    }
    // Cancelling an unused tag needs no right and, unlike a ping, is answered in order.
    long tag = core.nextTag();
    active.send(
        'C',
        tag,
        tag + " ",
        "-",
        (call, reply) -> {
          if (reply != null && !reply.isRetryable()) {
            completedFor = Math.max(completedFor, change);
          }
        });
  }

  private void trimReleases(long now) {
    while (releases.size() > MAX_RELEASES
        || (!releases.isEmpty() && releases.getLast().expires < now)) {
      releases.removeLast();
    }
  }
}
