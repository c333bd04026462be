package io.github.caddylock.election;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockException;
import io.github.caddylock.LockRefusedException;
import io.github.caddylock.internal.Ranks;
import io.github.caddylock.internal.core.Rank;
import io.github.caddylock.internal.core.ServersTooOldException;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;

/**
 * One call of {@link Spread#run} or {@link Spread#start}, on the thread that creates it.
 *
 * <p>Its membership is a candidate for a key that all replicas hold at once. Its rank among those
 * holders gives its share, and it keeps that many {@link Taker}s. Only the takers' locks exclude
 * other replicas. So a wrong share is safe, and a lost membership stops no taker.
 *
 * <p>A key is stuck if a taker has given it back because an earlier task on it still runs. The
 * shares add up to the number of keys, so no other replica has room for it. The replica therefore
 * steps aside: it leaves the group, which enlarges the other shares, and keeps its own share
 * outside. It reports the key only after it has left, because the error handler may be slow.
 */
final class Replica {
  /** The answer to a poll, or -1 members without one. */
  private record Poll(int rank, int members, boolean refusedForGood) {}

  final Election.Settings settings;
  final List<String> keys;
  final LeaderTask<?> task;

  /** The takers whose tasks run, by key, even if their locks are lost. */
  final Map<String, Taker> busy = new ConcurrentHashMap<>();

  private final Thread thread = Thread.currentThread();
  private final CompletableFuture<Void> ended = new CompletableFuture<>();
  private final List<Taker> takers = new CopyOnWriteArrayList<>();
  private final AtomicReference<Throwable> failure = new AtomicReference<>();
  private final Candidate membership;
  private final BooleanSupplier spreadStopped;
  private final boolean background;
  private volatile boolean stopped;

  /** Whether a server has ever named a rank. */
  private boolean answered;

  /** How the last poll failed, or null. Only the first of several equal failures is reported. */
  private String lastFailure;

  /** The latest membership. A replica that has stepped aside still polls with its token. */
  private Lock member;

  private int share;

  Replica(
      Election.Settings settings,
      List<String> keys,
      LeaderTask<?> task,
      BooleanSupplier spreadStopped,
      boolean background) {
    this.settings = settings;
    this.keys = keys;
    this.task = task;
    this.spreadStopped = spreadStopped;
    this.background = background;
    membership = new Candidate(settings.shared(), this::isStopped, background);
  }

  void run() throws InterruptedException {
    try {
      membership.campaign(this::serve, this::stayOutside);
      throwFailure();
    } finally {
      stop();
      takers.forEach(Taker::awaitEnd);
      ended.complete(null);
    }
  }

  /** Tells the takers and the membership to end, without waiting for them. */
  void stop() {
    stopped = true;
    takers.forEach(Taker::stop);
    membership.interrupt();
  }

  /** Stops the replica, which then throws the cause unless it was already stopping. */
  void fail(Throwable cause) {
    if (!isStopped()) {
      failure.compareAndSet(null, cause);
      stop();
    }
  }

  /** Passes an error to the handler, which may throw to end the replica. */
  void report(Throwable error) {
    try {
      membership.report(error);
    } catch (RuntimeException | Error ofHandler) {
      fail(ofHandler);
    }
  }

  boolean isStopped() {
    return stopped || spreadStopped.getAsBoolean();
  }

  boolean ownsCurrentThread() {
    return thread == Thread.currentThread() || takers.stream().anyMatch(Taker::ownsCurrentThread);
  }

  void awaitEnd() {
    ended.join();
  }

  private void serve(Term term) throws InterruptedException {
    member = term.lock();
    try {
      while (term.isHeld()) {
        Poll poll = poll();
        matchShare();
        boolean hasPeer = poll.rank > 0 && poll.members > 1;
        if (!hasPeer) {
          reportStuckKeys();
        } else if (hasStuckKey()) {
          return;
        }
        TimeUnit.NANOSECONDS.sleep(settings.interval().toNanos());
      }
    } catch (InterruptedException interrupt) {
      if (term.isHeld()) {
        fail(interrupt); // It came from elsewhere. The tasks must not wait for the release below.
      }
    } finally {
      // No work runs under the membership. Without this call, the client would keep a lost one for
      // some seconds, in which the replica would count twice. It also throws the loss.
      term.lock().close();
    }
  }

  /**
   * Keeps the share of a replica that has stepped aside. It returns true when the replica must join
   * again. Without a member, nobody would take the keys beyond that share. After a lasting refusal,
   * the replica could not learn whether a member is left.
   */
  private boolean stayOutside() throws InterruptedException {
    reportStuckKeys();
    while (!isStopped()) {
      TimeUnit.NANOSECONDS.sleep(settings.interval().toNanos());
      Poll poll = poll();
      matchShare();
      if (!hasStuckKey() || poll.members == 0 || poll.refusedForGood) {
        break;
      }
      reportStuckKeys();
    }
    return !isStopped();
  }

  private boolean hasStuckKey() {
    return busy.values().stream().anyMatch(taker -> taker.stuck);
  }

  /** Reports each key once for as long as it is stuck. */
  private void reportStuckKeys() {
    busy.forEach(
        (key, taker) -> {
          if (taker.stuck && !taker.reportedStuck) {
            taker.reportedStuck = true;
            report(new StuckKeyException(key));
          }
        });
  }

  /** Updates the share. It stays as it was without an answer, or with the rank 0. */
  private Poll poll() throws InterruptedException {
    try {
      Rank rank = Ranks.of(member);
      answered = true;
      lastFailure = null;
      if (rank.place() != 0) {
        share = (keys.size() + rank.holders() - rank.place()) / rank.holders();
      }
      return new Poll(rank.place(), rank.holders(), false);
    } catch (LockClientClosedException | UnsupportedOperationException lasting) {
      fail(lasting);
      return new Poll(0, -1, true);
    } catch (LockException e) {
      String kind =
          e instanceof LockRefusedException refused ? refused.code() : e.getClass().getName();
      boolean lasts = Candidate.isLasting(e) || e instanceof ServersTooOldException;
      if (lasts && !answered) {
        fail(withAdvice(e));
      } else if (!kind.equals(lastFailure)) {
        lastFailure = kind;
        report(withAdvice(e));
      }
      return new Poll(0, -1, Candidate.isLasting(e));
    }
  }

  /** Adds the remedy to a refusal that a later poll would get too. */
  private static LockException withAdvice(LockException e) {
    if (e instanceof LockRefusedException refused && Candidate.isLasting(e)) {
      String advice = "; a spread needs the right \"query\" there, or else upgrade the servers";
      return new LockRefusedException(refused.code(), e.getMessage() + advice);
    }
    return e;
  }

  private static boolean isRefusedOrTooOld(Throwable error) {
    return error instanceof LockRefusedException || error instanceof ServersTooOldException;
  }

  /** Starts or stops takers. Those without a key go first, and then the greatest tokens. */
  private void matchShare() {
    record Ranked(Taker taker, long token) {} // A token can arrive during the sort.

    takers.removeIf(Taker::hasEnded);
    List<Ranked> active =
        takers.stream()
            .filter(Taker::isActive)
            .map(taker -> new Ranked(taker, taker.tokenOrMax()))
            .sorted(Comparator.comparingLong(Ranked::token))
            .toList();

    for (int last = active.size() - 1; last >= share; last--) {
      active.get(last).taker.stop();
    }
    for (int count = active.size(); count < share && !isStopped(); count++) {
      Taker taker = new Taker(this);
      takers.add(taker);
      taker.start();
    }
  }

  private void throwFailure() throws InterruptedException {
    Throwable cause = failure.get();
    if (background && isRefusedOrTooOld(cause)) {
      report(cause);
    }

    if (cause instanceof InterruptedException interrupt) {
      throw interrupt;
    } else if (cause instanceof Error error) {
      throw error;
    } else if (cause != null) {
      throw (RuntimeException) cause;
    }
  }
}
