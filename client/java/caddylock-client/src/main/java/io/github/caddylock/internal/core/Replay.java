package io.github.caddylock.internal.core;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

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
  record Abandoned(String key, long tag, List<Long> oldConnections, Connection last, long lease) {
    /** Returns the connections to give up before cancelling the acquire at a new active node. */
    List<Long> toGiveUp() {
      List<Long> numbers = new ArrayList<>(oldConnections);
      if (last != null && last.isClosed()) {
        numbers.add(last.number);
      }
      return numbers;
    }
  }

  private record Cancellation(Abandoned acquire, long expires) {}

  private record Released(String key, long token, long expires, long leaseEnd) {}

  private final Core core;
  private final Deque<Released> releases = new ArrayDeque<>();
  private final Deque<Cancellation> cancellations = new ArrayDeque<>();

  /** The releases that were recent when the active node changed, until a replay completes. */
  private final Set<Released> due = new LinkedHashSet<>();

  private long lastGeneration;
  private String lastAddress = "";
  private long changes;
  private long completedFor;

  Replay(Core core) {
    this.core = core;
  }

  void released(String key, long token, long leaseEnd) {
    long now = core.now();
    releases.addFirst(new Released(key, token, now + RELEASE_WINDOW, leaseEnd));
    trimReleases(now);
  }

  void clear() {
    releases.clear();
    due.clear();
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

  /** Returns how often the active node has changed. */
  long changes() {
    return changes;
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
      trimReleases(core.now());
      due.removeIf(release -> release.leaseEnd <= core.now());
      releases.stream().limit(MAX_RELEASES - due.size()).forEach(due::add);
      changes++;
    }
    lastGeneration = active.generation;
    lastAddress = active.link.address;
    if (completedFor != changes && active.replayedFor != changes) {
      active.replayedFor = changes;
      Pass pass = new Pass(active);
      cancellations.forEach(
          cancellation -> pass.cancel(cancellation.acquire, cancellation.expires));
      pass.release(List.copyOf(due).iterator());
    }
  }

  private void trimReleases(long now) {
    while (releases.size() > MAX_RELEASES
        || (!releases.isEmpty() && releases.getLast().expires < now)) {
      releases.removeLast();
    }
  }

  /**
   * One replay on one connection. It is complete once each request is executed or has outlived its
   * lease.
   */
  private final class Pass {
    private final Connection active;
    private final long change = changes;

    /** The requests that are not executed yet, and one more until the last batch has gone out. */
    private int open = 1;

    Pass(Connection active) {
      this.active = active;
    }

    void cancel(Abandoned acquire, long leaseEnd) {
      active.giveUp(acquire.toGiveUp());
      open++;
      send('C', acquire.tag, acquire.key, leaseEnd);
    }

    void release(Iterator<Released> rest) {
      for (int i = 0; i < BATCH && rest.hasNext(); i++) {
        Released release = rest.next();
        open++;
        send('R', release.token, release.key, release.leaseEnd);
      }
      if (rest.hasNext()) {
        later(Timer.MILLISECOND, () -> release(rest));
      } else {
        countDown();
      }
    }

    private void send(char op, long target, String key, long leaseEnd) {
      active.send(
          op,
          core.nextTag(),
          target + " ",
          key,
          (call, reply) -> {
            if (reply != null && (!reply.isRetryable() || core.now() >= leaseEnd)) {
              countDown();
            } else if (reply != null && reply.isError()) {
              later(Operation.RETRY_INTERVAL, () -> send(op, target, key, leaseEnd));
            } else if (reply != null) {
              core.router.turnedAway(active, reply); // An idle client would not find out otherwise.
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
      if (completedFor == changes) {
        due.clear();
      }
    }
  }
}
