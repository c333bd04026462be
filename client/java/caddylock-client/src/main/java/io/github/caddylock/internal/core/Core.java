package io.github.caddylock.internal.core;

import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockLostException;
import io.github.caddylock.LockUnavailableException;
import io.github.caddylock.internal.config.Settings;
import io.github.caddylock.internal.config.Text;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.Supplier;

/** The shared state and the life cycle of one client. */
public final class Core {
  /** How long a caller that has failed or was interrupted waits for its cleanup. */
  public static final long CLEANUP_TIMEOUT = Timer.SECOND;

  /** The outcome of an operation in the background. */
  public static final Outcome<Void> IGNORE = (none, failure) -> {};

  /** How long closing waits for running work and for the server together. */
  public static final long CLOSE_TIMEOUT = Release.TIMEOUT;

  /** The lease of a lock whose work is about to end unseen. */
  static final long SHORT_LEASE = 2 * Timer.SECOND;

  private static final int MAX_NAMED_KEYS = 20;

  final Reactor reactor;
  final Settings settings;
  final Identity identity;
  final Router router;
  final Replay replay;
  final Grants grants;

  private final Set<Operation> operations = new LinkedHashSet<>();
  private final List<Outcome<Void>> quietListeners = new ArrayList<>();

  /** The threads that wait in close, and so do no work under a lock. */
  private final Set<Thread> closers = new HashSet<>();

  private final Timer quietCheck;
  private long lastTag;
  private long exitingSince = Timer.NEVER;

  /** Whether the JVM exits, and the leases are to end soon after its halt. */
  private boolean exiting;

  /** Whether close has stopped waiting, and the remaining locks are renewed until the halt. */
  private boolean renewsUntilHalt;

  private boolean closing;
  private boolean hurried;
  private boolean closed;
  private boolean outage;
  private boolean warnedOfMisreadKey;

  /** Creates a client and schedules its first dials. */
  public Core(Reactor reactor, Settings settings) {
    this.reactor = reactor;
    this.settings = settings;
    quietCheck = timer(this::checkQuiet);
    grants = new Grants(reactor);
    identity = new Identity(this);
    replay = new Replay(this);
    router = new Router(this);
  }

  /**
   * Withdraws the acquires, tells every holder, releases the locks whose work has ended, and then
   * closes the connections. It may be repeated.
   */
  public void close(Outcome<Void> outcome) {
    if (closed) {
      outcome.accept(null, null);
      return;
    }
    closers.add(Thread.currentThread());
    if (!closing) {
      beginClose();
    }
    whenQuiet(
        CLOSE_TIMEOUT,
        (none, ignored) -> {
          if (outlivesClose()) {
            renewUntilHalt(outcome);
          } else {
            finishClose();
            outcome.accept(null, null);
          }
        });
  }

  /** Reports whether the client needs its reactor no more. */
  public boolean isClosed() {
    return closed;
  }

  /** Looks whether closing can go on. The end of a thread causes no event, so the caller polls. */
  public void pollClose(boolean timeIsUp) {
    if (closed) {
      return;
    }
    checkQuiet();
    if (timeIsUp && !outlivesClose()) {
      finishClose();
    }
  }

  /**
   * Prepares for the end of the JVM. Other threads and shutdown hooks may work until it halts, so
   * releasing their locks would be unsafe. The client renews them with short leases instead, which
   * expire soon after the halt.
   */
  public void exit(boolean shortenLeases, Outcome<Void> outcome) {
    if (closed) {
      outcome.accept(null, null);
      return;
    }
    exiting = shortenLeases;
    hurry();
    if (exiting && !closing) {
      shortenLeases();
    }
    whenQuiet(CLOSE_TIMEOUT, outcome);
  }

  /**
   * Restores order after an error, such as a full heap, has cut a step short. That step may have
   * lost a timer, a reply or half a request. So the client keeps only its locks: it replaces the
   * connections, and fails the running calls. If this fails too, the caller repeats it.
   */
  public void recover() {
    grants.all().forEach(Grant::finishTelling);
    router.close();
    identity.dropTurns();
    if (!closed) {
      router.reopen();
    }
    abort(operation -> true, Core::failedStep);
    for (Grant grant : grants.all()) {
      grant.restartTimers(failedStep());
    }
    reactor.failCallers(Core::failedStep);
    quietCheck.after(0);
    reactor.log(
        Level.WARNING, "the lock client ran out of memory or met another error, and reconnects");
  }

  /**
   * Makes all operations fail as unavailable at once. The fake needs that, because its clock stands
   * still.
   */
  public void stageOutage(boolean on) {
    if (on) {
      abort(operation -> operation instanceof Waiter, Core::stagedOutage);
    }
    outage = on;
  }

  long now() {
    return reactor.now();
  }

  Timer timer(Runnable action) {
    return new Timer(reactor, action);
  }

  long nextTag() {
    return ++lastTag;
  }

  /** A counter would repeat in copies of the process, whose acquires would then count as one. */
  long nextAcquireTag() {
    lastTag = Math.max(lastTag + 1, now());
    return lastTag;
  }

  boolean isExiting() {
    return exiting;
  }

  /** Reports whether a close or the JVM's exit has begun, which leaves no time for a ping. */
  boolean isHurried() {
    return hurried;
  }

  boolean isClosing() {
    return closing;
  }

  /**
   * Returns the longest lease to renew with. It grows during the exit, so that a long shutdown
   * survives a failover.
   */
  long leaseCap() {
    return exitingSince == Timer.NEVER ? Timer.NEVER : SHORT_LEASE + now() - exitingSince;
  }

  /** Warns once of a key that was decoded wrongly. It locks, but is not the key that was meant. */
  void warnIfMisread(String key) {
    if (warnedOfMisreadKey || key.indexOf(Text.REPLACEMENT) < 0) {
      return;
    }
    warnedOfMisreadKey = true;
    reactor.log(
        Level.WARNING,
        "the key \""
            + key
            + "\" has the replacement character U+FFFD, so the original text is another key; Java"
            + " reads arguments, variables and file names in the locale's encoding, which is "
            + System.getProperty("native.encoding")
            + " here, so write them in UTF-8, and set a locale such as LC_ALL=C.UTF-8");
  }

  /** Adds an operation, and returns why it must abort, or null. */
  RuntimeException register(Operation operation) {
    operations.add(operation);
    if (closed || (closing && !operation.isCleanup)) {
      return new LockClientClosedException();
    }
    return outage ? stagedOutage() : null;
  }

  boolean unregister(Operation operation) {
    if (!quietListeners.isEmpty()) {
      quietCheck.after(0);
    }
    return operations.remove(operation);
  }

  /** Leaves the ID, and every lock that was granted under it, to a copy of this process. */
  void becomeNewClient() {
    reactor.log(
        Level.WARNING,
        "another process uses this client's ID, as after a restore from a snapshot: continuing as a"
            + " new client without the old locks");
    List<Connection> old = identity.renew();
    for (Operation operation : List.copyOf(operations)) {
      if (operation instanceof Release release) {
        release.leaveToCopy();
      }
    }
    replay.clear(); // The dropped releases have just added their acquires.
    grants.all().forEach(grant -> grant.lose(LockLostException.Reason.COPIED, null));
    old.forEach(connection -> connection.close("another process uses this client's ID"));
  }

  private void beginClose() {
    closing = true;
    hurry();
    // Waiters go first, so that the releases do not grant them anything.
    abort(operation -> !operation.isCleanup, LockClientClosedException::new);
    grants.all().forEach(Grant::tellClosed);
    if (exitingSince != Timer.NEVER) {
      // The work that close waits for must survive a failover.
      exitingSince = Timer.NEVER;
      grants.all().forEach(grant -> grant.lease.restoreAfterExit());
    }
  }

  private void hurry() {
    hurried = true;
    operations.forEach(Operation::hurry);
  }

  private boolean outlivesClose() {
    return exiting && !grants.all().isEmpty();
  }

  /**
   * Ends a close during the exit, with work still running. A full lease would outlast the JVM, and
   * a short one without renewals would expire under that work if another hook delays the halt.
   */
  private void renewUntilHalt(Outcome<Void> outcome) {
    if (!renewsUntilHalt) {
      renewsUntilHalt = true;
      warnOfRunningWork(grants.all());
      shortenLeases();
    }
    whenQuiet(CLEANUP_TIMEOUT, outcome);
  }

  private void shortenLeases() {
    exitingSince = now();
    grants.all().forEach(grant -> grant.lease.shortenForExit());
  }

  private void finishClose() {
    closed = true;
    warnOfRunningWork(grants.all());
    grants.all().forEach(Grant::leaveToLease);
    abort(operation -> true, router::unavailable);
    router.close();
    checkQuiet();
  }

  private void warnOfRunningWork(List<Grant> left) {
    if (!left.isEmpty()) {
      reactor.log(
          Level.WARNING,
          "the client closed while work may still run, so these keys stay locked until their leases"
              + " end: "
              + left.stream().limit(MAX_NAMED_KEYS).map(Grant::key).toList()
              + (left.size() > MAX_NAMED_KEYS ? " and others" : ""));
    }
  }

  private static RuntimeException failedStep() {
    return new LockUnavailableException(
        "the lock client ran out of memory or met another error; try again", null);
  }

  private static RuntimeException stagedOutage() {
    return new LockUnavailableException("the test has made the server unreachable", null);
  }

  private void abort(Predicate<Operation> chosen, Supplier<RuntimeException> cause) {
    operations.stream().filter(chosen).toList().forEach(operation -> operation.abort(cause.get()));
  }

  /** Reports when only acquires are left and closing waits for no work, or when the time is up. */
  private void whenQuiet(long limit, Outcome<Void> outcome) {
    quietListeners.add(new Bounded<>(reactor, limit, outcome, () -> null));
    quietCheck.after(0);
  }

  private void checkQuiet() {
    boolean working = false;
    if (closing) {
      for (Grant grant : grants.all()) {
        working |= grant.releaseOrAwait(closers);
      }
    }

    // A listener may start renewals, for which the next listener waits.
    while ((!working || renewsUntilHalt)
        && !quietListeners.isEmpty()
        && operations.stream().allMatch(operation -> operation instanceof Waiter)) {
      quietListeners.remove(0).accept(null, null);
    }
  }
}
