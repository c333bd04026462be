package io.github.caddylock;

import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.caddylock.testserver.TestServer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

class RealServerTest extends ClientContract {
  private static TestServer server;

  @BeforeAll
  static void startServer() throws IOException {
    server = TestServer.start();
  }

  @AfterAll
  static void stopServer() {
    server.close();
  }

  @Override
  LockClient newClient(String name) {
    return LockClient.builder()
        .addresses(server.address())
        .name(name)
        .unavailableAfter(ofMinutes(1))
        .build();
  }

  @Test
  void aBlockedListenerStopsNeitherRequestsNorOtherListeners() throws Exception {
    Lock lock = locks.acquire("k");
    CompletableFuture<Void> gate = new CompletableFuture<>();
    CountDownLatch entered = new CountDownLatch(10);
    for (int i = 0; i < 10; i++) {
      lock.onLost(
          lost -> {
            entered.countDown();
            gate.join();
          });
    }
    rival.release("k", lock.token());
    assertThrows(LockLostException.class, () -> lock.renew(ofMinutes(1)));
    entered.await();
    assertTrue(locks.acquireAsync("k", LONG).get().isHeld());
    gate.complete(null);
  }

  @Test
  void theHookSeesAnAcquireOnTheCallersThreadAndAReleaseBeforeItReturns() throws Exception {
    Thread caller = Thread.currentThread();
    List<String> seen = new CopyOnWriteArrayList<>();
    Consumer<LockEvent> hook =
        event -> {
          if (event.kind() != LockEvent.Kind.ACQUIRE || Thread.currentThread() == caller) {
            seen.add(event.kind() + " " + event.key());
          }
        };
    try (LockClient traced = LockClient.builder().addresses(server.address()).hook(hook).build()) {
      traced.withLocks(List.of("a", "b"), LONG, held -> seen.add("work"));
      assertThat(seen).startsWith("ACQUIRE a", "ACQUIRE b", "work", "HOLD a", "HOLD b").hasSize(7);
    }
  }

  /** What a callback leaves in its thread, such as a class loader, must end with an idle worker. */
  @Test
  void aCallbackRunsOnAWorkerAndInheritsNoThreadLocal() throws Exception {
    ThreadLocal<String> local = new InheritableThreadLocal<>();
    local.set("of the caller");
    try (LockClient fresh = newClient("fresh")) {
      Lock first = rival.acquire("k");
      CompletableFuture<String> seen = new CompletableFuture<>();
      fresh
          .acquireAsync("k", LONG)
          .thenAccept(
              lock -> {
                lock.release();
                seen.complete(Thread.currentThread().getName() + " " + local.get());
              });
      first.release();
      assertEquals("caddylock-worker null", seen.get());
    } finally {
      local.remove();
    }
  }

  @Test
  void aCallbackCanCloseTheClient() throws Exception {
    Lock first = rival.acquire("k");
    Future<Void> closed = locks.acquireAsync("k", LONG).thenRun(locks::close);
    first.release();
    closed.get();
    assertTrue(rival.acquire("k").isHeld());
  }

  @Test
  void cancellationsThatRaceWithGrantsLeaveNoLock() throws Exception {
    for (int i = 0; i < 300; i++) {
      Future<Lock> future = locks.acquireAsync("k", LONG);
      LockSupport.parkNanos(i * 1000L);
      if (!future.cancel(false)) {
        future.get().close();
      }
    }
    assertTrue(rival.acquire("k").isHeld());
  }

  @Test
  void interruptsAtAnyMomentKeepExclusionAndLeaveNoLock() throws Exception {
    AtomicInteger inside = new AtomicInteger();
    CountDownLatch rounds = new CountDownLatch(500);
    LockTask<Lock, Integer, RuntimeException> work =
        lock -> {
          assertEquals(1, inside.incrementAndGet());
          rounds.countDown();
          return inside.decrementAndGet();
        };
    Runnable contend =
        () -> {
          while (rounds.getCount() > 0) {
            try {
              locks.withLock("k", LONG, work);
            } catch (InterruptedException expected) {
              // The next round shows whether the key is free.
            }
          }
        };
    List<FutureTask<Void>> tasks =
        Stream.generate(() -> new FutureTask<Void>(contend, null)).limit(8).toList();
    List<Thread> threads = tasks.stream().map(Thread::new).toList();
    threads.forEach(Thread::start);
    for (int i = 0; i < 2000 && !rounds.await(200, TimeUnit.MICROSECONDS); i++) {
      threads.get(i % threads.size()).interrupt();
    }
    for (Future<Void> task : tasks) {
      task.get();
    }
    assertTrue(rival.acquire("k").isHeld());
  }

  @Test
  void anotherShutdownHookKeepsItsLockAndCanUseTheClient() throws Exception {
    String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    Process child =
        new ProcessBuilder(
                java,
                "-cp",
                System.getProperty("java.class.path"),
                Exiting.class.getName(),
                server.address())
            .start();
    try {
      long token = Long.parseLong(child.inputReader().readLine());
      KeyStatus status;
      do {
        status = rival.query("exit");
      } while (status.leaseLeft().toMinutes() > 1);
      assertEquals(token, status.token());
      child.getOutputStream().close();
      assertEquals("true", child.inputReader().readLine());
      assertEquals(0, child.waitFor());
    } finally {
      child.destroyForcibly();
    }
  }

  /** Ends without closing its client. Its hook uses the client when the standard input closes. */
  static final class Exiting {
    public static void main(String[] addresses) throws InterruptedException {
      LockClient locks =
          LockClient.builder().addresses(addresses).unavailableAfter(ofMinutes(1)).build();
      // The at-least time keeps the shortened lease long enough for a busy machine.
      System.out.println(locks.acquire("exit", LONG.withAtLeast(ofSeconds(100))).token());
      Callable<Void> hook =
          () -> {
            System.in.readAllBytes();
            System.out.println(locks.tryAcquire("during-exit").isPresent());
            return null;
          };
      Runtime.getRuntime().addShutdownHook(new Thread(new FutureTask<>(hook)));
    }
  }
}
