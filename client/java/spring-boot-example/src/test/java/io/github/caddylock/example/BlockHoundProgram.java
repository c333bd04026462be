package io.github.caddylock.example;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import io.github.caddylock.internal.core.Reactor;
import java.lang.reflect.Field;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;
import reactor.blockhound.BlockHound;
import reactor.blockhound.BlockingOperationError;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/** Runs the recipe for a Mono under BlockHound, which changes its JVM for good. */
final class BlockHoundProgram {
  private static final int CALLERS = 64;
  private static final int CALLS = 20 * CALLERS;

  private final Scheduler eventLoops = Schedulers.newParallel("loop", 8, true);
  private final Scheduler oneLoop = Schedulers.newSingle("one-loop", true);
  private final LockClient locks;

  private BlockHoundProgram(LockClient locks) {
    this.locks = locks;
  }

  /** The argument is the server's address. */
  public static void main(String[] args) throws Exception {
    BlockHound.install(
        builder ->
            builder
                .allowBlockingCallsInside("io.github.caddylock.internal.core.Reactor", "get")
                .allowBlockingCallsInside("io.github.caddylock.internal.core.Reactor", "run"));

    try (LockClient locks = LockClient.connect(args[0])) {
      BlockHoundProgram program = new BlockHoundProgram(locks);
      program.callsThatWaitForTheMutexSucceed();
      program.allCallersOfTheRecipeFinish();
      program.aBlockingAcquireIsReported();
    }
  }

  private void callsThatWaitForTheMutexSucceed() throws Exception {
    Lock lock = whileTheMutexIsHeld(() -> locks.acquireAsync("k", LockOptions.defaults())).get();
    whileTheMutexIsHeld(lock::releaseAsync).get();
  }

  private void allCallersOfTheRecipeFinish() {
    Flux<Long> tokens =
        Flux.range(0, CALLS)
            .flatMap(
                call -> MonoTest.locked(locks, "k" + call % 8, this::work).subscribeOn(eventLoops),
                CALLERS);
    assertThat(tokens.collectList().block()).hasSize(CALLS);
  }

  /** The release follows the work, so it too starts on a thread that must not block. */
  private Mono<Long> work(Lock lock) {
    return Mono.just(lock).publishOn(eventLoops).doOnNext(Lock::check).map(Lock::token);
  }

  private void aBlockingAcquireIsReported() throws InterruptedException {
    locks.acquire("held");
    assertThatThrownBy(onEventLoop(() -> locks.acquire("held"))::get)
        .hasCauseInstanceOf(BlockingOperationError.class);
  }

  /** Makes the call wait, which callers that merely run together do only by chance. */
  private <T> T whileTheMutexIsHeld(Callable<T> call) throws Exception {
    Object reactor = field(locks.getClass(), "reactor").get(locks);
    ReentrantLock mutex = (ReentrantLock) field(Reactor.class, "mutex").get(reactor);
    Thread caller = Mono.fromCallable(Thread::currentThread).subscribeOn(oneLoop).block();

    CompletableFuture<T> result;
    mutex.lock();
    try {
      result = onEventLoop(call);
      while (!result.isDone() && !isParkedAt(mutex, caller)) {
        LockSupport.parkNanos(1_000_000);
      }
    } finally {
      mutex.unlock();
    }
    return result.get();
  }

  private <T> CompletableFuture<T> onEventLoop(Callable<T> call) {
    return Mono.fromCallable(call).subscribeOn(oneLoop).toFuture();
  }

  private static boolean isParkedAt(ReentrantLock mutex, Thread thread) {
    return mutex.hasQueuedThread(thread) && thread.getState() == Thread.State.WAITING;
  }

  private static Field field(Class<?> owner, String name) throws NoSuchFieldException {
    Field field = owner.getDeclaredField(name);
    field.setAccessible(true);
    return field;
  }
}
