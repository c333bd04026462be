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

  /** How often a request goes to a node that is not ready, which takes about half a minute. */
  private static final int MAX_ATTEMPTS = 150;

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
      Pass pass = new Pass(active);
      cancellations.forEach(cancellation -> pass.cancel(cancellation.acquire));
      trimReleases(core.now());
      pass.release(List.copyOf(releases).iterator());
    }
  }

  private void trimReleases(long now) {
    while (releases.size() > MAX_RELEASES
        || (!releases.isEmpty() && releases.getLast().expires < now)) {
      releases.removeLast();
    }
  }

  /** One replay on one connection. It is complete once the server has executed every request. */
  private final class Pass {
    private final Connection active;
    private final long change = changes;

    /** The requests that are not executed yet, and one more until the last batch has gone out. */
    private int open = 1;

    Pass(Connection active) {
      this.active = active;
    }

    void cancel(Abandoned acquire) {
      active.giveUp(acquire.oldConnections);
      if (acquire.last != null && acquire.last.isClosed()) {
        active.giveUp(List.of(acquire.last.number));
      }
      open++;
      send('C', acquire.tag, acquire.key, 1);
    }

    void release(Iterator<Released> rest) {
      for (int i = 0; i < BATCH && rest.hasNext(); i++) {
        Released release = rest.next();
        open++;
        send('R', release.token, release.key, 1);
      }
      if (rest.hasNext()) {
        later(Timer.MILLISECOND, () -> release(rest));
      } else {
        countDown();
      }
    }

    private void send(char op, long target, String key, int attempt) {
      active.send(
          op,
          core.nextTag(),
          target + " ",
          key,
          (call, reply) -> {
            if (reply != null && !reply.isRetryable()) {
              countDown();
            } else if (reply != null && reply.isError() && attempt < MAX_ATTEMPTS) {
              later(Operation.RETRY_INTERVAL, () -> send(op, target, key, attempt + 1));
            }
          });
    }

    private void later(long delay, Runnable step) {
      Runnable whileInUse =
          () -> {
            if (active.isInUse()) {
              step.run();
            }
          };
      core.timer(whileInUse).after(delay);
    }

    private void countDown() {
      if (--open == 0) {
        completedFor = Math.max(completedFor, change);
      }
    }
  }
}
