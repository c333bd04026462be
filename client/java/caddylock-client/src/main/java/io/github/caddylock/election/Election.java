package io.github.caddylock.election;

import static java.lang.System.Logger.Level.WARNING;

import io.github.caddylock.Holder;
import io.github.caddylock.HolderDetails;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockException;
import io.github.caddylock.LockOptions;
import io.github.caddylock.internal.config.Durations;
import io.github.caddylock.internal.core.Wire;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;

/**
 * The election for one key. The leader holds an exclusive lock on it, and the other candidates wait
 * in its queue. It is thread-safe, and each {@link #run} or {@link #start} is a separate candidate.
 */
public final class Election {
  private static final System.Logger LOG = System.getLogger("io.github.caddylock");

  /** What all candidates of an election share. {@code subject} names it in the log. */
  record Settings(
      LockClient locks,
      String subject,
      String key,
      LockOptions options,
      Duration interval,
      Consumer<? super Exception> onError) {
    /** Returns the settings for a key that all candidates hold at once. */
    Settings shared() {
      return new Settings(locks, subject, key, options.shared(), interval, onError);
    }
  }

  private final Settings settings;
  private final List<Candidate> candidates = new CopyOnWriteArrayList<>();
  private volatile boolean stopped;

  private Election(Settings settings) {
    this.settings = settings;
  }

  /** Returns the election for a key, with the default settings. It does not contact a server. */
  public static Election of(LockClient locks, String key) {
    return builder(locks, key).build();
  }

  /** Returns a builder for an election with other settings. */
  public static Builder builder(LockClient locks, String key) {
    return new Builder(locks, "the election for \"" + key + "\"", key);
  }

  /**
   * Campaigns, and runs the task on this thread during each term. The end of a term interrupts the
   * task. After a loss, an outage or another error that can pass, it pauses and campaigns again. It
   * resigns and ends after {@link #stop}, or if the task returns or throws during its term.
   *
   * @throws LockClientClosedException if the client is closed
   * @throws io.github.caddylock.LockRefusedException if the server refuses the key, the lease or
   *     the credentials
   * @throws InterruptedException if something else interrupts the thread
   */
  public <E extends Exception> void run(LeaderTask<E> task) throws E, InterruptedException {
    Objects.requireNonNull(task, "task");
    campaign(task, false);
  }

  private <E extends Exception> void campaign(LeaderTask<E> task, boolean background)
      throws E, InterruptedException {
    Candidate candidate = new Candidate(settings, () -> stopped, background);
    candidates.add(candidate);
    try {
      candidate.campaign(task);
    } finally {
      candidates.remove(candidate);
    }
  }

  /**
   * Like {@link #run}, on a new daemon thread. If the task throws, the candidate resigns, reports
   * the error, pauses and campaigns again. It does so after an {@link OutOfMemoryError} too. A
   * failure of the returned future is also logged. Cancelling the future does not stop the
   * candidate.
   */
  public CompletableFuture<Void> start(LeaderTask<?> task) {
    Objects.requireNonNull(task, "task");
    return Background.start("caddylock-election", settings.subject(), () -> campaign(task, true));
  }

  /**
   * Leaves the election for good: interrupts the task, waits until it has ended, and resigns. It
   * waits even on an interrupted thread, but not for its own thread.
   */
  public void stop() {
    stopped = true;
    candidates.forEach(Candidate::interrupt);
    candidates.forEach(Candidate::awaitEnd);
  }

  /** Returns the current leader, if there is one. The answer may be outdated when it arrives. */
  public Optional<Holder> leader() throws InterruptedException {
    return settings.locks().holder(settings.key());
  }

  /** Like {@link #leader}, with the leader's {@linkplain Builder#note note}. */
  public Optional<HolderDetails> leaderDetails() throws InterruptedException {
    return settings.locks().holderDetails(settings.key());
  }

  /** Collects the settings of an {@link Election}. It is not thread-safe. */
  public static final class Builder {
    private final LockClient locks;
    private final String subject;
    private final String key;
    private LockOptions options = LockOptions.defaults().withWait(Wire.CANDIDATE_WAIT);
    private Duration margin;
    private Duration interval = Duration.ofSeconds(1);
    private Consumer<? super Exception> onError;

    Builder(LockClient locks, String subject, String key) {
      Wire.checkKey(key);
      this.locks = Objects.requireNonNull(locks, "locks");
      this.subject = subject;
      this.key = key;
      onError = this::log;
    }

    /** Sets the longest time for which a crashed leader stays in office. The default is 30 s. */
    public Builder lease(Duration lease) {
      options = options.withLease(lease);
      return this;
    }

    /**
     * Sets how long before the end of its lease a leader that cannot renew is told to stop. The
     * default is the longest margin, a quarter of the lease.
     */
    public Builder margin(Duration margin) {
      this.margin = Durations.notNegative("margin", margin);
      return this;
    }

    /**
     * Sets the note that {@link Election#leaderDetails} returns while this candidate leads, such as
     * its address. {@link LockOptions#withNote} has its limits.
     */
    public Builder note(String note) {
      options = options.withNote(note);
      return this;
    }

    /** Sets the pause after an error. The default is 1 s. */
    public Builder interval(Duration interval) {
      this.interval = Durations.positive("interval", interval);
      return this;
    }

    /**
     * Sets the handler of the errors after which a candidate campaigns again, and of the refusal
     * that ends a {@link Election#start}. It may throw to end {@link Election#run}. By default they
     * are logged.
     */
    public Builder onError(Consumer<? super Exception> handler) {
      onError = Objects.requireNonNull(handler, "handler");
      return this;
    }

    /** Returns the election, without contacting a server. */
    public Election build() {
      return new Election(settings());
    }

    Settings settings() {
      Duration longest = Duration.ofNanos(Durations.maxMargin(options.lease().toNanos()));
      LockOptions forTerm = options.withMargin(margin == null ? longest : margin);
      Durations.checkMargin(forTerm.margin(), forTerm.lease());
      return new Settings(locks, subject, key, forTerm, interval, onError);
    }

    private void log(Exception e) {
      Throwable ofTask = e instanceof LockException ? null : e;
      try {
        LOG.log(WARNING, "an error in " + subject + ": " + e, ofTask);
      } catch (RuntimeException | Error unreported) {
        // A broken log must not end the campaign.
      }
    }
  }
}
