package io.github.caddylock.election;

import static io.github.caddylock.Failures.raise;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.caddylock.Failures;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockUnavailableException;
import io.github.caddylock.testing.FakeLockServer;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.logging.Logger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Elections whose acquire, task, handler of errors or log fails. */
@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class ElectionTroubleTest {
  @AutoClose private final FakeLockServer server = new FakeLockServer();
  private final Logger log = Logger.getLogger("io.github.caddylock");
  private final List<String> logged = new CopyOnWriteArrayList<>();
  private final List<Exception> errors = new CopyOnWriteArrayList<>();
  private final List<Term> terms = new CopyOnWriteArrayList<>();
  private final Error full = new OutOfMemoryError();
  private final RuntimeException outage = new LockUnavailableException("outage", null);

  @AfterEach
  void mendLog() {
    log.setFilter(null);
  }

  @Test
  void startReportsAnAcquireThatRunsOutOfMemoryAndCampaignsAgain() throws Exception {
    firstAcquireFails(full).onError(errors::add).build().start(terms::add).get();
    assertThat(errors).extracting(Exception::getCause).containsExactly(full);
    assertThat(terms).hasSize(1);
  }

  @Test
  void runThrowsIfAnAcquireRunsOutOfMemory() {
    assertThatThrownBy(() -> firstAcquireFails(full).build().run(terms::add)).isSameAs(full);
  }

  @ParameterizedTest
  @MethodSource(Failures.UNCHECKED)
  void startCampaignsAgainIfItsHandlerRunsOutOfMemory(Throwable failure) throws Exception {
    firstAcquireFails(outage).onError(e -> raise(failure)).build().start(terms::add).get();
    assertThat(terms).hasSize(1);
  }

  @Test
  void runThrowsIfItsHandlerRunsOutOfMemory() {
    Election election = firstAcquireFails(outage).onError(e -> raise(full)).build();
    assertThatThrownBy(() -> election.run(terms::add)).isSameAs(full);
  }

  @Test
  void startFailsWithAnotherFailureOfItsHandler() {
    breakLog(null);
    RuntimeException failure = new IllegalStateException();
    Election election = firstAcquireFails(outage).onError(e -> raise(failure)).build();
    assertThatThrownBy(election.start(terms::add)::get).cause().isSameAs(failure);
  }

  @Test
  void startFailsWithAnotherErrorOfAnAcquireEvenIfTheLogThrows() {
    breakLog(new IllegalStateException("this test has broken the log"));
    Error failure = new UnknownError();
    Election election = firstAcquireFails(failure).build();
    assertThatThrownBy(election.start(terms::add)::get).cause().isSameAs(failure);
    assertThat(logged).containsExactly("this process has left the election for \"k\"");
  }

  @ParameterizedTest
  @MethodSource(Failures.UNCHECKED)
  void runCampaignsAgainAfterAnOutageEvenIfTheLogThrows(Throwable failure) throws Exception {
    breakLog(failure);
    firstAcquireFails(outage).build().run(terms::add);
    assertThat(logged).singleElement().asString().contains("outage");
    assertThat(terms).hasSize(1);
  }

  @Test
  void startFailsIfItsTaskRunsOutOfMemoryAfterTheStop() {
    breakLog(null);
    Election election = Election.of(server.client(), "k");
    LeaderTask<RuntimeException> task =
        term -> {
          election.stop();
          throw full;
        };
    assertThatThrownBy(election.start(task)::get).cause().isSameAs(full);
  }

  /** Records the election's messages, and then throws the failure unless it is null. */
  private void breakLog(Throwable failure) {
    log.setFilter(
        record -> {
          if (!record.getMessage().contains("election")) {
            return true;
          }
          logged.add(record.getMessage());
          if (Thread.currentThread().getName().equals("caddylock-election")) {
            Thread.currentThread().setUncaughtExceptionHandler((thread, expected) -> {});
          }
          return failure == null ? false : raise(failure);
        });
  }

  private Election.Builder firstAcquireFails(Throwable failure) {
    LockClient locks = server.client();
    AtomicBoolean failed = new AtomicBoolean();
    InvocationHandler handler =
        (proxy, method, arguments) ->
            failed.getAndSet(true) ? method.invoke(locks, arguments) : raise(failure);
    Class<?>[] types = {LockClient.class};
    Object failing = Proxy.newProxyInstance(getClass().getClassLoader(), types, handler);
    return Election.builder((LockClient) failing, "k").interval(Duration.ofNanos(1));
  }
}
