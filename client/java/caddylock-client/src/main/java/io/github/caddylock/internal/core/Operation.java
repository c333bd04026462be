package io.github.caddylock.internal.core;

import java.util.List;

/**
 * A request that moves between connections until a server answers. This class picks the connections
 * and paces the attempts.
 */
abstract class Operation {
  static final long RETRY_INTERVAL = 200 * Timer.MILLISECOND;

  private static final int IMMEDIATE_RETRIES = 2;
  private static final int MAX_OLD_CONNECTIONS = 256;

  final Core core;
  final String key;

  /** How long to look for a server before failing as unavailable. */
  long searchTimeout;

  /** The end of the doubt that an acquire waits for. Its searchTimeout counts from then. */
  long doubtEnd = Timer.LONG_AGO;

  /** Tells the caller how to raise searchTimeout. It is empty if no option does that. */
  String advice = "; to wait longer for a server, raise the client's unavailableAfter";

  /** Whether closing the client waits for this operation instead of aborting it. */
  boolean isCleanup;

  /** Whether it keeps searching although every server refuses the client, which may pass. */
  boolean outlastsRefusal;

  private final Timer timer;
  private boolean awaitsReply;
  private long searchStart = Timer.NEVER;
  private int failures;
  private Connection avoid;

  Operation(Core core, String key) {
    this.core = core;
    this.key = key;
    searchTimeout = core.settings.unavailableAfter();
    timer = core.timer(this::timerFired);
  }

  /** Sends one attempt, and returns how long its reply may take. */
  abstract long send(Connection connection);

  /** Handles an attempt whose reply is overdue. */
  abstract void late();

  /** Ends the operation early. It does nothing if the operation has ended. */
  abstract void abort(RuntimeException cause);

  /** Returns the connection to use in place of the picked one, or null to wait. */
  Connection reconsider(Connection picked) {
    return picked;
  }

  /** Stops sparing connections, because the client is closing or the JVM is about to end. */
  void hurry() {}

  /** Brings forward the instant at which the running attempt is late. */
  final void expectReplyBy(long instant) {
    timer.at(Math.min(timer.due(), instant));
  }

  final void start() {
    startOn(null);
  }

  final void startOn(Connection preferred) {
    core.warnIfMisread(key);
    RuntimeException obstacle = core.register(this);
    if (obstacle != null) {
      abort(obstacle);
      return;
    }
    Connection connection =
        preferred != null && !preferred.isClosed() ? preferred : core.router.pick(this, null);
    if (connection == null) {
      search();
    } else {
      attempt(connection);
    }
  }

  /** Records a failed attempt and arranges the next. */
  final void retry(Connection failed) {
    searchStart = Math.min(searchStart, core.now());
    avoid = failed;
    if (++failures <= IMMEDIATE_RETRIES) {
      search();
    } else {
      core.router.pausing.add(this);
      searchAfter(core.reactor.jitter(RETRY_INTERVAL));
    }
  }

  /**
   * Sends an attempt, waits for a connection, or gives up after at least one failure for each link.
   */
  final void search() {
    Router router = core.router;
    router.pausing.remove(this);
    searchStart = Math.min(searchStart, core.now());
    long left = searchTimeout - (core.now() - Math.max(searchStart, doubtEnd));
    Connection connection = router.pickOrDial(this, avoid);
    long failed = failures + (connection == null ? router.linksFailedSince(searchStart) : 0);
    if ((left <= 0 && failed >= router.configuredLinks)
        || (connection == null && !outlastsRefusal && router.refusedEverywhereSince(searchStart))) {
      abort(router.unavailable(advice));
    } else if (connection != null) {
      router.searching.remove(this);
      attempt(connection);
    } else {
      router.searching.add(this);
      searchAfter(left > 0 ? Math.min(left, RETRY_INTERVAL) : RETRY_INTERVAL);
    }
  }

  final void resetSearch() {
    searchStart = Timer.NEVER;
    failures = 0;
  }

  /** Marks the operation as ended, and reports whether it was still running. */
  final boolean finish() {
    timer.cancel();
    core.router.searching.remove(this);
    core.router.pausing.remove(this);
    return core.unregister(this);
  }

  /** Adds to a list of connections to give up, and drops the oldest if the list is full. */
  static void remember(List<Long> connections, long number) {
    if (connections.size() == MAX_OLD_CONNECTIONS) {
      connections.remove(0);
    }
    connections.add(number);
  }

  /** Sends an attempt, unless {@link #reconsider} makes it wait. */
  final void attempt(Connection picked) {
    Connection connection = reconsider(picked);
    if (connection == null) {
      core.router.searching.add(this);
      searchAfter(RETRY_INTERVAL);
      return;
    }
    awaitsReply = true;
    timer.after(send(connection));
  }

  private void searchAfter(long delay) {
    awaitsReply = false;
    timer.after(delay);
  }

  private void timerFired() {
    if (awaitsReply) {
      late();
    } else {
      search();
    }
  }
}
