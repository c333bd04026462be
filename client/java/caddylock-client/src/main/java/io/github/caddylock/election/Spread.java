package io.github.caddylock.election;

import io.github.caddylock.LockClient;
import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockRefusedException;
import io.github.caddylock.internal.config.Sha256;
import io.github.caddylock.internal.core.Members;
import io.github.caddylock.internal.core.Wire;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.function.Consumer;

/**
 * Spreads keys, such as the shards of an outbox, evenly over the replicas of a service.
 *
 * <pre>{@code
 * Spread outbox = Spread.of(locks, "billing/outbox", keys);
 * outbox.start(term -> {
 *   while (term.isHeld()) {
 *     sendBatch(term.key(), term.token());
 *   }
 * });
 * }</pre>
 *
 * <p>Each key has its own lock and token. The numbers of keys of two replicas differ by at most
 * one, and a join or a leave moves the fewest keys possible. A spread is thread-safe, and each
 * {@link #run} or {@link #start} is a separate replica.
 */
public final class Spread {
  private final Election.Settings settings;
  private final List<String> keys;
  private final List<Replica> replicas = new CopyOnWriteArrayList<>();
  private volatile boolean stopped;

  private Spread(Election.Settings settings, List<String> keys) {
    this.settings = settings;
    this.keys = keys;
  }

  /** Returns a spread with the default settings. See {@link #builder}. */
  public static Spread of(LockClient locks, String group, Collection<String> keys) {
    return builder(locks, group, keys).build();
  }

  /**
   * Returns a builder for a spread of N keys. Its replicas also share the key {@code
   * GROUP/spread-of-N-DIGEST}, for which they need the rights "acquire" and "query". They divide
   * the keys only with replicas that have the same keys, in any order. So a deploy can change them.
   *
   * @throws IllegalArgumentException if there is no key, a duplicate, or more than 256
   */
  public static Builder builder(LockClient locks, String group, Collection<String> keys) {
    if (Objects.requireNonNull(group, "group").isEmpty()) {
      throw new IllegalArgumentException("the group is empty; write a name such as billing/outbox");
    }
    List<String> listed = new ArrayList<>(keys);
    if (listed.size() > Members.MAX_MEMBERS) {
      throw new IllegalArgumentException(
          "the spread has %s keys; list at most %s, and hash your items into that many buckets"
              .formatted(listed.size(), Members.MAX_MEMBERS));
    }
    Wire.checkKeys(listed);
    String subject = "the spread \"" + group + "\"";
    return new Builder(new Election.Builder(locks, subject, membershipKey(group, listed)), listed);
  }

  /** Returns the key that the replicas of one list share. All languages must agree on it. */
  static String membershipKey(String group, List<String> keys) {
    String digest = Sha256.hex(String.join("\n", keys.stream().sorted(Wire.BYTE_ORDER).toList()));
    return group + "/spread-of-" + keys.size() + "-" + digest.substring(0, 8);
  }

  /**
   * Joins the group, and runs the task on a new daemon thread for each key of this replica's share.
   * {@link Term#key} names the key. A loss, a handover and {@link #stop} interrupt the task. The
   * key is released when the task ends, so the task must wait for its work.
   *
   * <p>A task that returns or throws never ends the replica. Its exception is {@linkplain
   * Builder#onError reported}, and the next poll takes a key again. The replica ends after {@link
   * #stop} or with one of the exceptions below, and always waits for its tasks.
   *
   * <p>If a task does not return after a loss, the replica reports that and leaves the group, so
   * that another replica takes the key. It keeps its other keys meanwhile, and joins again when
   * that task has returned.
   *
   * @throws LockClientClosedException if the client is closed
   * @throws LockRefusedException if the server refuses a key, the lease or the credentials
   * @throws io.github.caddylock.LockException if the servers are too old for a spread
   * @throws InterruptedException if something else interrupts the thread
   */
  public void run(LeaderTask<?> task) throws InterruptedException {
    Objects.requireNonNull(task, "task");
    replicate(task, false);
  }

  /**
   * Like {@link #run}, on a new daemon thread. A failure of the returned future is also logged.
   * Cancelling the future does not stop the replica.
   */
  public CompletableFuture<Void> start(LeaderTask<?> task) {
    Objects.requireNonNull(task, "task");
    return Background.start("caddylock-spread", settings.subject(), () -> replicate(task, true));
  }

  /**
   * Leaves the group for good: interrupts the tasks, and waits until they have ended. It waits even
   * on an interrupted thread. It does not wait if a task or the error handler calls it.
   */
  public void stop() {
    stopped = true;
    replicas.forEach(Replica::stop);
    // Two tasks that both call this method would wait for each other.
    if (replicas.stream().noneMatch(Replica::ownsCurrentThread)) {
      replicas.forEach(Replica::awaitEnd);
    }
  }

  private void replicate(LeaderTask<?> task, boolean background) throws InterruptedException {
    Replica replica = new Replica(settings, keys, task, () -> stopped, background);
    replicas.add(replica);
    try {
      replica.run();
    } finally {
      replicas.remove(replica);
    }
  }

  /** Collects the settings of a {@link Spread}. It is not thread-safe. */
  public static final class Builder {
    private final Election.Builder election;
    private final List<String> keys;

    private Builder(Election.Builder election, List<String> keys) {
      this.election = election;
      this.keys = keys;
    }

    /** Sets the longest time for which a crashed replica keeps its keys. The default is 30 s. */
    public Builder lease(Duration lease) {
      election.lease(lease);
      return this;
    }

    /** Like {@link Election.Builder#margin}, for each key. */
    public Builder margin(Duration margin) {
      election.margin(margin);
      return this;
    }

    /** Gives each of the replica's locks a {@linkplain LockOptions#withNote note}. */
    public Builder note(String note) {
      election.note(note);
      return this;
    }

    /** Sets the pause between two polls of the share, and after an error. The default is 1 s. */
    public Builder interval(Duration interval) {
      election.interval(interval);
      return this;
    }

    /**
     * Sets the handler of the errors after which a replica goes on, and of the refusal that ends a
     * {@link Spread#start}. A task's exception arrives as the cause of an {@link
     * ExecutionException} that names the key. The calls take turns. The handler may throw to end
     * the replica. By default the errors are logged.
     */
    public Builder onError(Consumer<? super Exception> handler) {
      Objects.requireNonNull(handler, "handler");
      Object turn = new Object();
      election.onError(
          error -> {
            synchronized (turn) {
              handler.accept(error);
            }
          });
      return this;
    }

    /** Returns the spread, without contacting a server. */
    public Spread build() {
      return new Spread(election.settings(), keys);
    }
  }
}
