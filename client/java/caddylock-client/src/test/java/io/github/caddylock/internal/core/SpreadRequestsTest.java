package io.github.caddylock.internal.core;

import static io.github.caddylock.Eventually.assertSoon;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.caddylock.LockRefusedException;
import io.github.caddylock.election.Spread;
import io.github.caddylock.election.Term;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.SocketTimeoutException;
import java.nio.channels.ClosedByInterruptException;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** What a replica of the key "k" sends, and how it takes the answers to its polls. */
@Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class SpreadRequestsTest extends ScriptedFixture {
  private static final String GROUP = "g/spread-of-1-8254c329";
  private static final String POLL = "K+rank=7 0 who " + GROUP;
  private static final String NO_RANK = "W# 7 1 0 - " + GROUP;
  private static final String DENIED = "E# K denied " + GROUP;

  private final BlockingQueue<Term> terms = new LinkedBlockingQueue<>();
  private final BlockingQueue<Exception> errors = new LinkedBlockingQueue<>();
  private volatile String rank = "W#+rank=1 7 1 0 - " + GROUP;
  private Spread spread;

  @BeforeEach
  void serve() {
    network.server =
        request -> {
          if (request.equals(POLL)) {
            return rank;
          }
          return request.endsWith(" -") ? "G# 0:8" : ScriptedNetwork.agree(request);
        };
    spread =
        Spread.builder(locks, "g", List.of("k"))
            .interval(Duration.ofMillis(1))
            .onError(errors::add)
            .build();
  }

  @AfterEach
  void stop() {
    spread.stop();
  }

  @Test
  void theMembershipAndTheTakerWaitAsCandidatesAndTheFirstPollComesAtOnce() throws Exception {
    spread = Spread.builder(locks, "g", List.of("k")).interval(Duration.ofDays(1)).build();
    spread.start(this::work);
    terms.take();
    assertThat(requests())
        .containsExactly("A+offer 30/* 315360000 " + GROUP, POLL, "L 1 k", "A 30 315360000 -");
  }

  static List<Exception> signsOfAStop() {
    return List.of(
        new InterruptedException(),
        new InterruptedIOException(),
        new ClosedByInterruptException(),
        new CancellationException(),
        new IllegalStateException(new SQLException(new InterruptedException())));
  }

  @ParameterizedTest
  @MethodSource("signsOfAStop")
  void theExceptionOfAHandoverIsNoFailedJob(Exception sign) throws Exception {
    handOverWith(sign);
    assertThat(requests()).contains("R+outcome=ok 8 k");
    assertThat(errors).isEmpty();
  }

  static List<Exception> failures() {
    return List.of(new IOException("disk full"), new SocketTimeoutException());
  }

  @ParameterizedTest
  @MethodSource("failures")
  void anotherExceptionDuringAHandoverIsAFailedJob(Exception failure) throws Exception {
    handOverWith(failure);
    assertThat(requests()).contains("R+outcome=failed 8 k");
    assertThat(errors).singleElement().extracting(Exception::getCause).isSameAs(failure);
  }

  @ParameterizedTest
  @ValueSource(strings = {NO_RANK, DENIED})
  void aMissingOrRefusedRankEndsAReplicaThatHasHadNoAnswer(String reply) {
    rank = reply;
    assertThatThrownBy(() -> spread.run(terms::add))
        .isInstanceOf(failureOf(reply))
        .hasMessageContaining("upgrade the servers");
    assertThat(requests()).hasSize(3).endsWith(POLL, "R 7 " + GROUP);
  }

  @ParameterizedTest
  @ValueSource(strings = {NO_RANK, DENIED})
  void aMissingOrRefusedRankAfterAnAnswerFreezesTheShare(String reply) throws Exception {
    spread.start(this::work);
    Term term = terms.take();
    rank = reply;
    assertThat(errors.take()).isInstanceOf(failureOf(reply));

    awaitFurtherPolls();
    assertThat(errors).as("the reports after the first").isEmpty();
    assertThat(term.isHeld()).isTrue();
  }

  @Test
  void aMissingRankThatEndsABackgroundReplicaIsReported() throws Exception {
    rank = NO_RANK;
    assertThatThrownBy(spread.start(terms::add)::get).hasCauseInstanceOf(failureOf(NO_RANK));
    assertThat(errors).singleElement().isInstanceOf(failureOf(NO_RANK));
  }

  @Test
  void aRollbackIsReportedEvenIfItFollowsAnotherFailedPoll() throws Exception {
    spread.start(this::work);
    terms.take();
    rank = DENIED;
    assertThat(errors.take()).hasMessageContaining("denied");
    rank = NO_RANK;
    assertThat(errors.take()).hasMessageContaining("too old for a spread");
  }

  @Test
  void theRankZeroNeitherStartsNorStopsATaker() throws Exception {
    spread.start(this::work);
    Term term = terms.take();
    rank = "W#+rank=0 6 1 0 - " + GROUP;

    awaitFurtherPolls();
    assertThat(requests()).containsOnlyOnce("L 1 k");
    assertThat(term.isHeld()).isTrue();
  }

  /** The clock stands still, so a stop that waited for the poll would never return. */
  @Test
  void stopDoesNotWaitForAnUnansweredPoll() throws Exception {
    rank = null;
    var outcome = spread.start(this::work);
    assertSoon("the poll is sent", () -> requests().contains(POLL));
    spread.stop();
    outcome.get();
    assertThat(requests()).endsWith(POLL, "R 7 " + GROUP);
    assertThat(errors).isEmpty();
  }

  private static Class<? extends Throwable> failureOf(String reply) {
    return reply.equals(NO_RANK) ? ServersTooOldException.class : LockRefusedException.class;
  }

  private void work(Term term) throws InterruptedException {
    terms.add(term);
    new CountDownLatch(1).await();
  }

  private void handOverWith(Exception thrown) throws InterruptedException {
    CountDownLatch told = new CountDownLatch(1);
    spread.start(
        term -> {
          try {
            work(term);
          } catch (InterruptedException interrupt) {
            told.countDown();
            throw thrown;
          }
        });
    terms.take();
    rank = "W#+rank=2 6 2 0 - " + GROUP;
    told.await();
    spread.stop();
  }

  private void awaitFurtherPolls() {
    int sent = requests().size();
    assertSoon("the replica has polled on", () -> requests().size() > sent + 20);
  }

  private List<String> requests() {
    return network.get(() -> List.copyOf(network.requests));
  }
}
