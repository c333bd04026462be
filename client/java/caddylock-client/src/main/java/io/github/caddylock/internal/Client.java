package io.github.caddylock.internal;

import io.github.caddylock.Holder;
import io.github.caddylock.HolderDetails;
import io.github.caddylock.KeyStatus;
import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockTask;
import io.github.caddylock.MultiLock;
import io.github.caddylock.internal.config.Durations;
import io.github.caddylock.internal.config.Settings;
import io.github.caddylock.internal.config.Tls;
import io.github.caddylock.internal.core.Acquisition;
import io.github.caddylock.internal.core.Cancellable;
import io.github.caddylock.internal.core.Core;
import io.github.caddylock.internal.core.Grant;
import io.github.caddylock.internal.core.Members;
import io.github.caddylock.internal.core.Outcome;
import io.github.caddylock.internal.core.PoolAcquisition;
import io.github.caddylock.internal.core.Reactor;
import io.github.caddylock.internal.core.Requests;
import io.github.caddylock.internal.core.Wire;
import io.github.caddylock.internal.core.Work;
import io.github.caddylock.internal.net.NetworkReactor;
import java.lang.System.Logger;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;

/** Validates the callers' arguments and passes their calls to the core. */
public final class Client implements LockClient {
  /** The validated keys of a call. */
  private interface Wanted {
    Cancellable acquire(LockOptions options, Work work, Outcome<List<Grant>> outcome);
  }

  /** The core ends the exit's wait a second earlier, unless its I/O thread has failed. */
  private static final long EXIT_LIMIT = Core.CLOSE_TIMEOUT + Core.CLEANUP_TIMEOUT;

  private final Reactor reactor;
  private final Core core;
  private final String name;
  private final Runnable afterClose;

  /** Wraps a core. {@code afterClose} frees the reactor's resources, and may run repeatedly. */
  public Client(Reactor reactor, Core core, String name, Runnable afterClose) {
    this.reactor = reactor;
    this.core = core;
    this.name = name;
    this.afterClose = afterClose;
  }

  /** Starts a client on the network. {@code tls} is null for cleartext. */
  public static LockClient open(
      Settings settings, Tls tls, Logger logger, boolean shortenLeasesAtExit) {
    NetworkReactor reactor = new NetworkReactor(settings, tls, logger);
    Runnable free = reactor::stop;
    try {
      Core core = reactor.get(() -> new Core(reactor, settings));
      Thread hook =
          new Thread(
              () ->
                  Pending.await(reactor, EXIT_LIMIT, done -> core.exit(shortenLeasesAtExit, done)),
              "caddylock-exit");
      Runnable removeHook = () -> Runtime.getRuntime().removeShutdownHook(hook);
      Runnable afterClose =
          () -> {
            unlessExiting(removeHook);
            reactor.stop();
          };
      Client client = new Client(reactor, core, settings.id().name(), afterClose);
      unlessExiting(() -> Runtime.getRuntime().addShutdownHook(hook));
      free = afterClose;
      reactor.start(core::recover); // It comes last, so that a failed build has dialled nothing.
      return client;
    } catch (RuntimeException | Error failure) {
      free.run();
      throw failure;
    }
  }

  @Override
  public Lock acquire(String key, LockOptions options) throws InterruptedException {
    return await(one(key), options, Handle.Single::new);
  }

  @Override
  public MultiLock acquireAll(Collection<String> keys, LockOptions options)
      throws InterruptedException {
    return await(all(keys), options, Handle.Several::new);
  }

  @Override
  public CompletableFuture<Lock> acquireAsync(String key, LockOptions options) {
    return start(one(key), options);
  }

  @Override
  public <T, E extends Exception> T withLock(
      String key, LockOptions options, LockTask<Lock, T, E> task) throws E, InterruptedException {
    Objects.requireNonNull(task, "task");
    Handle.Single lock = await(one(key), forBlock(options), Handle.Single::new);
    return Scope.run(lock, lock, task);
  }

  @Override
  public <T, E extends Exception> T withLocks(
      Collection<String> keys, LockOptions options, LockTask<MultiLock, T, E> task)
      throws E, InterruptedException {
    Objects.requireNonNull(task, "task");
    Handle.Several locks = await(all(keys), forBlock(options), Handle.Several::new);
    return Scope.run(locks, locks, task);
  }

  @Override
  public Lock acquireAny(Collection<String> keys, LockOptions options) throws InterruptedException {
    return await(some(keys, 1), options, Handle.Single::new);
  }

  @Override
  public CompletableFuture<Lock> acquireAnyAsync(Collection<String> keys, LockOptions options) {
    return start(some(keys, 1), options);
  }

  @Override
  public MultiLock acquireSome(Collection<String> keys, int take, LockOptions options)
      throws InterruptedException {
    return await(some(keys, take), options, Handle.Several::new);
  }

  @Override
  public <T, E extends Exception> T withAny(
      Collection<String> keys, LockOptions options, LockTask<Lock, T, E> task)
      throws E, InterruptedException {
    Objects.requireNonNull(task, "task");
    Handle.Single lock = await(some(keys, 1), forBlock(options), Handle.Single::new);
    return Scope.run(lock, lock, task);
  }

  @Override
  public <T, E extends Exception> T withSome(
      Collection<String> keys, int take, LockOptions options, LockTask<MultiLock, T, E> task)
      throws E, InterruptedException {
    Objects.requireNonNull(task, "task");
    Handle.Several locks = await(some(keys, take), forBlock(options), Handle.Several::new);
    return Scope.run(locks, locks, task);
  }

  @Override
  public KeyStatus query(String key) throws InterruptedException {
    Wire.checkKey(key);
    return Pending.call(reactor, outcome -> Requests.query(core, key, outcome));
  }

  @Override
  public Optional<Holder> holder(String key) throws InterruptedException {
    return holderDetails(key).map(HolderDetails::holder);
  }

  @Override
  public Optional<HolderDetails> holderDetails(String key) throws InterruptedException {
    Wire.checkKey(key);
    return Optional.ofNullable(
        Pending.<HolderDetails>call(reactor, outcome -> Requests.holder(core, key, outcome)));
  }

  @Override
  public void releaseAfter(String key, long token, Duration delay) {
    long nanos = Durations.notNegative("delay", delay).toNanos();
    check(key, token);
    Pending.finish(
        reactor,
        Core.CLEANUP_TIMEOUT,
        outcome -> Requests.release(core, key, token, nanos, outcome));
  }

  @Override
  public void renew(String key, long token, Duration lease) throws InterruptedException {
    check(key, token);
    long length = Durations.positive("lease", lease).toNanos();
    Pending.<Void>call(reactor, outcome -> Requests.renew(core, key, token, length, outcome));
  }

  @Override
  public String name() {
    return name;
  }

  @Override
  public void close() {
    close(Core.CLOSE_TIMEOUT);
  }

  /** Closes the client within a limit of real time, which also passes for the fake. */
  public void close(long limit) {
    long start = System.nanoTime();
    Runnable step = () -> core.pollClose(System.nanoTime() - start >= limit);
    while (!Pending.poll(reactor, core::close, step)) {
      // A recovery has ended the call, but not the closing.
    }
    if (reactor.get(core::isClosed)) {
      afterClose.run();
    }
  }

  @Override
  public String toString() {
    return "LockClient[" + name + "]";
  }

  private CompletableFuture<Lock> start(Wanted wanted, LockOptions options) {
    check(options);
    Work work = new Work(core, null);
    LockFuture future = new LockFuture(work);
    work.offerThrough(future);
    Outcome<List<Grant>> outcome =
        (grants, failure) -> {
          Handle.Single lock = failure == null ? new Handle.Single(reactor, grants) : null;
          reactor.callBack(work.delivery(() -> complete(future, work, lock, failure)));
        };
    try {
      Cancellable running =
          reactor.get(() -> wanted.acquire(options, work, reactor.track(outcome)));
      future.whenEndedWithoutLock(
          () -> {
            work.abandon();
            reactor.run(() -> running.cancel(new CancellationException()));
          });
      return future;
    } catch (Error failure) {
      work.abandon();
      throw failure;
    }
  }

  private <H> H await(
      Wanted wanted, LockOptions options, BiFunction<Reactor, List<Grant>, H> handle)
      throws InterruptedException {
    check(options);
    Work work = new Work(core, Thread.currentThread());
    try {
      return handle.apply(
          reactor,
          Pending.call(reactor, outcome -> wanted.acquire(options, work, outcome), this::discard));
    } catch (RuntimeException | Error | InterruptedException failure) {
      work.abandon();
      throw failure;
    } finally {
      work.trace.flush();
    }
  }

  private static LockOptions forBlock(LockOptions options) {
    return Objects.requireNonNull(options, "options").withoutReleaseOnClose();
  }

  private void complete(
      LockFuture future, Work work, Handle.Single lock, RuntimeException failure) {
    work.trace.flush();
    if (failure != null) {
      future.completeExceptionally(failure);
    } else if (!future.deliver(lock)) {
      discard(lock.grants);
    }
  }

  private void discard(List<Grant> grants) {
    reactor.run(() -> Grant.discardAll(grants, Core.IGNORE));
  }

  private Wanted one(String key) {
    Wire.checkKey(key);
    return (options, work, done) -> Acquisition.start(core, List.of(key), key, options, work, done);
  }

  private Wanted all(Collection<String> keys) {
    List<String> sorted = new ArrayList<>(keys);
    Wire.checkKeys(sorted);
    String first = sorted.get(0);
    sorted.sort(Wire.BYTE_ORDER);
    return (options, work, done) -> Acquisition.start(core, sorted, first, options, work, done);
  }

  private Wanted some(Collection<String> keys, int take) {
    Members members = new Members(new ArrayList<>(keys), take);
    return (options, work, done) -> PoolAcquisition.start(core, members, options, work, done);
  }

  private static void check(LockOptions options) {
    Objects.requireNonNull(options, "options");
    Durations.checkMargin(options.margin(), options.lease());
  }

  private static void check(String key, long token) {
    Wire.checkKey(key);
    if (token < 0) {
      throw new IllegalArgumentException(
          "the token is " + token + "; write the value of Lock.token()");
    }
  }

  private static void unlessExiting(Runnable changeHooks) {
    try {
      changeHooks.run();
    } catch (IllegalStateException exiting) {
      // The hooks are already running, and the client works without its own.
    }
  }
}
