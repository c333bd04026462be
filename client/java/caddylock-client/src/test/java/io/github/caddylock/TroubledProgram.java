package io.github.caddylock;

import static java.time.Duration.ofHours;
import static java.time.Duration.ofMillis;
import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;

import io.github.caddylock.election.Election;
import java.lang.ref.Reference;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;

/** The child JVM of {@link TroubleTest}. Its log is always broken. */
final class TroubledProgram {
  /** While this property is set, the threads whose names begin with its value cannot start. */
  static final String REFUSED = "refused.threads";

  /** While this property is true, they fail with another error than a lack of memory. */
  static final String FATAL = "refused.fatally";

  private static final Duration LEASE = ofSeconds(12);
  private static final LockOptions RENEWED =
      LockOptions.defaults().withLease(LEASE).withMargin(LEASE.dividedBy(4)).withWait(ofHours(1));
  private static final Semaphore WORKING = new Semaphore(0);

  private static String address;
  private static LockClient locks;
  private static volatile Object[] ballast;

  /** A holder that notes when it is told. That needs no memory. */
  private static final class Worker {
    private volatile boolean told;
    private volatile long toldAt;

    Void work() {
      WORKING.release();
      while (!Thread.currentThread().isInterrupted()) {
        LockSupport.parkNanos(1_000_000_000);
      }
      tell();
      return null;
    }

    void tell() {
      toldAt = System.nanoTime();
      told = true;
    }

    String await(long leaseEnd) {
      while (!told) {
        LockSupport.parkNanos(10_000_000);
      }
      return toldAt - leaseEnd < 0 ? "in time" : "late";
    }
  }

  /** A leader, a task and a listener. */
  private static final class Holders {
    private final Worker leader = new Worker();
    private final Worker task = new Worker();
    private final Worker listener = new Worker();
    private final Lock lock;

    Holders() throws InterruptedException {
      lock = locks.acquire("listener", RENEWED);
      lock.onLost(lost -> listener.tell());
      Election.builder(locks, "leader").lease(LEASE).build().start(term -> leader.work());
      Thread thread =
          new Thread(new FutureTask<>(() -> locks.withLock("task", RENEWED, l -> task.work())));
      thread.setDaemon(true);
      thread.start();
      WORKING.acquire(2);
    }

    /** Has the test kill the server, and returns when the leases end. */
    long loseServer() throws Exception {
      ask("kill the server");
      return System.nanoTime() + lock.leaseLeft().toNanos();
    }
  }

  public static void main(String[] args) throws Exception {
    address = args[1];
    breakLog();
    TroubledProgram.class.getDeclaredMethod(args[0]).invoke(null);
  }

  static void fullHeap() throws Exception {
    connect();
    Holders holders = new Holders();
    long leaseEnd = holders.loseServer();
    while (!holders.leader.told || !holders.task.told) {
      fillHeap();
      LockSupport.parkNanos(100_000_000);
    }
    ballast = null;

    say("leader told " + holders.leader.await(leaseEnd));
    say("task told " + holders.task.await(leaseEnd));
    holders.listener.await(leaseEnd); // Its exception needs memory.
    serveAgain();
  }

  static void noThread() throws Exception {
    connect();
    Holders holders = new Holders();
    System.setProperty(REFUSED, "");
    long leaseEnd = holders.loseServer();
    say("leader told " + holders.leader.await(leaseEnd));
    say("task told " + holders.task.await(leaseEnd));
    say("listener told " + holders.listener.await(leaseEnd));

    System.clearProperty(REFUSED);
    serveAgain();
    ask("send TERM");
    new Semaphore(0).acquire();
  }

  static void noThreadAndBlockedListener() throws Exception {
    connect();
    Holders holders = new Holders();
    System.setProperty(REFUSED, "");
    shortLock().onLost(lost -> new Worker().work());
    WORKING.acquire();
    long leaseEnd = holders.loseServer();
    say("leader told " + holders.leader.await(leaseEnd));
    say("task told " + holders.task.await(leaseEnd));

    System.clearProperty(REFUSED);
    holders.listener.await(leaseEnd);
    serveAgain();
  }

  static void futuresWithoutThread() throws Exception {
    connect();
    System.setProperty(REFUSED, "");
    locks.acquireAsync("k", RENEWED).get().releaseAsync().get();

    FutureTask<Void> work = new FutureTask<>(() -> null);
    locks.withLock("k", RENEWED, lock -> work);
    say("held during the work: " + locks.holder("k").isPresent());
    work.run();
    locks.acquire("k", RENEWED);
    say("released after the work");
  }

  static void dialWithoutThread() throws Exception {
    System.setProperty(REFUSED, "caddylock-dial");
    try {
      LockClient.builder().addresses(address).unavailableAfter(ofMillis(1)).build().query("k");
    } catch (LockUnavailableException expected) {
      say(expected.getCause().getMessage());
    }
  }

  static void releaseInFullHeap() throws Exception {
    connect();
    LockTask<Lock, Void, RuntimeException> task =
        lock -> {
          fillHeap();
          return null;
        };
    try {
      locks.withLock("k", RENEWED, task);
    } catch (OutOfMemoryError | RuntimeException expected) {
      ballast = null;
      say("the release failed");
    }
    try (LockClient rival = LockClient.connect(address)) {
      rival.acquire("k", RENEWED);
      say("a rival got the key");
    }
  }

  static void errorOfListener() throws Exception {
    connect();
    System.setProperty(REFUSED, "");
    for (int i = 0; i < 2; i++) {
      CompletableFuture<Throwable> uncaught = catchUncaught();
      shortLock()
          .onLost(
              lost -> {
                throw new AssertionError("of the listener");
              });
      say(uncaught.get().getMessage());
    }
  }

  static void errorOfEngine() throws Exception {
    CompletableFuture<Throwable> uncaught = catchUncaught();
    System.setProperty(FATAL, "true");
    System.setProperty(REFUSED, "caddylock-dial");
    LockClient.connect(address);
    say(uncaught.get().getClass().getSimpleName());
  }

  static void failedBuildsAndClose() throws Exception {
    for (String refused : List.of("caddylock-io", "caddylock-spare")) {
      System.setProperty(REFUSED, refused);
      TestLogger logger = new TestLogger(message -> {});
      Reference<TestLogger> partOfClient = new WeakReference<>(logger);
      try {
        LockClient.builder().addresses(address).logger(logger).build();
      } catch (OutOfMemoryError expected) {
        awaitNoThread();
        logger = null;
        Eventually.assertCollected(partOfClient);
        say("no thread after a failed build");
      }
    }
    System.clearProperty(REFUSED);
    connect();
    locks.acquireAsync("k", RENEWED).get();
    locks.close();
    awaitNoThread();
    say("no thread after close");
  }

  private static void connect() throws InterruptedException {
    locks = LockClient.builder().addresses(address).unavailableAfter(ofMinutes(1)).build();
    locks.query("k");
  }

  /** Returns a lock that is lost at once. */
  private static Lock shortLock() throws InterruptedException {
    return locks.acquire("short", RENEWED.withAtMost(ofMillis(1)));
  }

  private static void serveAgain() throws Exception {
    ask("start the server");
    WORKING.acquire();
    say("leading again");
    locks.acquireAsync("later", RENEWED).get().release();
    say("a later call succeeded");
  }

  private static void fillHeap() {
    for (int size = 1 << 16; size > 0; size /= 16) {
      try {
        while (true) {
          Object[] link = new Object[size];
          link[0] = ballast;
          ballast = link;
        }
      } catch (OutOfMemoryError full) {
        // Smaller pieces may still fit.
      }
    }
  }

  private static CompletableFuture<Throwable> catchUncaught() {
    CompletableFuture<Throwable> uncaught = new CompletableFuture<>();
    Thread.setDefaultUncaughtExceptionHandler(
        (thread, failure) -> {
          if (failure instanceof Error) {
            uncaught.complete(failure);
          }
        });
    return uncaught;
  }

  private static void awaitNoThread() throws InterruptedException {
    for (Thread thread : Thread.getAllStackTraces().keySet()) {
      if (thread.getName().startsWith("caddylock")) {
        thread.join();
      }
    }
  }

  private static void breakLog() {
    Handler broken =
        new Handler() {
          @Override
          public void publish(LogRecord record) {
            throw new IllegalStateException("the log is broken");
          }

          @Override
          public void flush() {}

          @Override
          public void close() {}
        };
    Logger.getLogger("").addHandler(broken);
  }

  private static void say(String line) {
    System.out.println(line);
  }

  private static void ask(String line) throws Exception {
    say(line);
    System.in.read();
  }
}
