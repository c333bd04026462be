package io.github.caddylock;

import io.github.caddylock.internal.config.Durations;
import io.github.caddylock.internal.core.Notes;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/** The immutable options of an acquire. Each {@code with} method returns a changed copy. */
public final class LockOptions {
  /** The limit of a shared lock. */
  public static final int UNLIMITED = Integer.MAX_VALUE;

  private static final int MAX_LIMIT = 1_000_000;
  private static final LockOptions DEFAULTS = new LockOptions(new Values());

  /** Changed only before the final field publishes it. */
  private static final class Values {
    Duration lease = Duration.ofSeconds(30);
    Duration margin = Duration.ZERO;
    Duration wait;
    boolean waitIsSet;
    Duration atLeast = Duration.ZERO;
    Duration atMost;
    String note = "";
    Duration monitor;
    int limit = 1;
    boolean renews = true;
    boolean looksUpHolder = true;
    boolean releasesOnClose = true;
  }

  private final Values values;

  private LockOptions(Values values) {
    this.values = values;
  }

  /**
   * Returns the options of an exclusive lock with a renewed lease of 30 seconds and an unlimited
   * wait.
   */
  public static LockOptions defaults() {
    return DEFAULTS;
  }

  /**
   * Sets how long the server keeps the lock without a renewal. It must be positive, and at most the
   * server's {@code max_lease}.
   */
  public LockOptions withLease(Duration lease) {
    return with(v -> v.lease = Durations.positive("lease", lease));
  }

  /**
   * Ends a lock that was not renewed this long before its lease, so that its work stops in time.
   * The default is zero. An acquire rejects a margin of more than a quarter of its lease.
   */
  public LockOptions withMargin(Duration margin) {
    return with(v -> v.margin = Durations.notNegative("margin", margin));
  }

  /** Limits the time in the queue of a held key. Zero only tries. */
  public LockOptions withWait(Duration wait) {
    return waiting(Durations.notNegative("wait", wait));
  }

  /** Fails the acquire if it would have to queue. */
  public LockOptions withoutWait() {
    return withWait(Duration.ZERO);
  }

  /**
   * Waits until the key is granted. That is the default, except in {@code tryAcquire}. {@link
   * #equals} does not tell it from the default.
   */
  public LockOptions withWaitForever() {
    return waiting(null);
  }

  /**
   * Lets the lock expire unless {@link Lock#renew} is called. The client still renews once when it
   * cannot tell when the lease ends, as after a long wait.
   */
  public LockOptions withoutRenewal() {
    return with(v -> v.renews = false);
  }

  /**
   * Tolerates any number of other shared holders, as a reader does. A waiting exclusive acquire
   * stops later shared ones.
   */
  public LockOptions shared() {
    return withLimit(UNLIMITED);
  }

  /**
   * Makes a semaphore that tolerates 1 to 1,000,000 holders, itself included. The smallest limit
   * among the holders applies.
   */
  public LockOptions withLimit(int limit) {
    if (limit < 1 || (limit > MAX_LIMIT && limit != UNLIMITED)) {
      throw new IllegalArgumentException(
          "the limit is " + limit + "; write 1 to " + MAX_LIMIT + ", or use shared() for no limit");
    }
    return with(v -> v.limit = limit);
  }

  /**
   * Keeps the key locked for this time after the grant, even after a release or a crash. It must be
   * at most the server's {@code max_lease}. Zero sets no bound.
   */
  public LockOptions withAtLeast(Duration time) {
    return with(v -> v.atLeast = Durations.notNegative("at-least time", time));
  }

  /**
   * Releases the key this time after the grant, even if the work hangs. The lock then counts as
   * lost.
   */
  public LockOptions withAtMost(Duration time) {
    return with(v -> v.atMost = Durations.positive("at-most time", time));
  }

  /**
   * Gives each key of the lock a note, such as a reason or an address. Operators see it, and so do
   * clients in {@link LockClient#holderDetails} and {@link LockTimeoutException}, so it must not be
   * a secret. An empty note is none.
   *
   * @throws IllegalArgumentException if the note exceeds 512 bytes of UTF-8, or contains NUL, CR,
   *     LF or an unpaired surrogate
   */
  public LockOptions withNote(String note) {
    Notes.check(note);
    return with(v -> v.note = note);
  }

  /**
   * Declares the key as a job after each grant. The server then raises an alert if the key is not
   * granted for this long, or if the task of {@link LockClient#withLock} fails. A {@code try} block
   * cannot report a failure. The command {@code caddylock unmonitor} retires the job.
   *
   * <p>The acquire waits for the declaration for at most 5 seconds, or a third of the lease if that
   * is shorter. If the declaration fails, the client logs a warning and returns the lock.
   *
   * <p>With several keys, the first in the caller's order is declared. A pool rejects this option.
   *
   * @throws IllegalArgumentException unless the interval is from 1 to 2^31 seconds
   */
  public LockOptions withMonitor(Duration interval) {
    Durations.checkMonitor(interval);
    return with(v -> v.monitor = interval);
  }

  /**
   * Leaves {@link LockTimeoutException#holder} empty, which saves a round trip after a failed
   * acquire.
   */
  public LockOptions withoutHolderLookup() {
    return with(v -> v.looksUpHolder = false);
  }

  /**
   * Makes {@link LockClient#close} treat the lock as a running block, whichever threads use it.
   * Closing then waits for its release, and never releases it itself.
   */
  public LockOptions withoutReleaseOnClose() {
    return with(v -> v.releasesOnClose = false);
  }

  /** Returns the lease. */
  public Duration lease() {
    return values.lease;
  }

  /** Returns the margin, or zero. */
  public Duration margin() {
    return values.margin;
  }

  /** Returns the wait, or nothing if it is unlimited. */
  public Optional<Duration> maxWait() {
    return Optional.ofNullable(values.wait);
  }

  /** Returns the at-least time, or zero. */
  public Duration atLeast() {
    return values.atLeast;
  }

  /** Returns the at-most time, if there is one. */
  public Optional<Duration> atMost() {
    return Optional.ofNullable(values.atMost);
  }

  /** Returns the note, or an empty string. */
  public String note() {
    return values.note;
  }

  /** Returns the interval within which a monitored job must run, if there is one. */
  public Optional<Duration> monitor() {
    return Optional.ofNullable(values.monitor);
  }

  /** Returns the number of tolerated holders, which is 1 for an exclusive lock. */
  public int limit() {
    return values.limit;
  }

  /** Reports whether the client renews the lease after each third of it, less the margin. */
  public boolean renews() {
    return values.renews;
  }

  /** Reports whether a failed acquire asks who holds the key. */
  public boolean looksUpHolder() {
    return values.looksUpHolder;
  }

  /** Reports whether closing the client releases the lock if no other thread has it. */
  public boolean releasesOnClose() {
    return values.releasesOnClose;
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof LockOptions options && fields().equals(options.fields());
  }

  @Override
  public int hashCode() {
    return fields().hashCode();
  }

  @Override
  public String toString() {
    return ("LockOptions[lease=%s, wait=%s, atLeast=%s, atMost=%s, limit=%s, renews=%s, lookup=%s,"
            + " releasesOnClose=%s, margin=%s, note=%s, monitor=%s]")
        .formatted(fields().toArray());
  }

  /** Returns these options for a try, which waits only if a wait was asked for. */
  LockOptions forTry() {
    return (values.waitIsSet ? this : withoutWait()).withoutHolderLookup();
  }

  private LockOptions waiting(Duration wait) {
    return with(
        v -> {
          v.wait = wait;
          v.waitIsSet = true;
        });
  }

  private List<Object> fields() {
    return Arrays.asList(
        lease(),
        values.wait,
        atLeast(),
        values.atMost,
        limit(),
        renews(),
        looksUpHolder(),
        releasesOnClose(),
        margin(),
        note(),
        values.monitor);
  }

  private LockOptions with(Consumer<Values> change) {
    Values copy = new Values();
    copy.lease = values.lease;
    copy.margin = values.margin;
    copy.wait = values.wait;
    copy.waitIsSet = values.waitIsSet;
    copy.atLeast = values.atLeast;
    copy.atMost = values.atMost;
    copy.note = values.note;
    copy.monitor = values.monitor;
    copy.limit = values.limit;
    copy.renews = values.renews;
    copy.looksUpHolder = values.looksUpHolder;
    copy.releasesOnClose = values.releasesOnClose;
    change.accept(copy);
    if (copy.atMost != null && copy.atLeast.compareTo(copy.atMost) > 0) {
      throw new IllegalArgumentException(
          "the at-least time of %s exceeds the at-most time of %s; write a shorter one"
              .formatted(copy.atLeast, copy.atMost));
    }
    return new LockOptions(copy);
  }
}
