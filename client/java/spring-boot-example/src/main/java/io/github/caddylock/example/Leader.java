package io.github.caddylock.example;

import io.github.caddylock.HolderDetails;
import io.github.caddylock.LockClient;
import io.github.caddylock.election.Election;
import io.github.caddylock.election.Term;
import jakarta.annotation.PreDestroy;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.context.event.ApplicationReadyEvent;
import org.springframework.context.event.EventListener;
import org.springframework.stereotype.Component;

@Component
class Leader {
  private final Election election;
  private final Rows rows;

  Leader(LockClient locks, Rows rows, @Value("${instance.url}") String url) {
    this.election = Election.builder(locks, "billing/leader").note(url).build();
    this.rows = rows;
  }

  @EventListener(ApplicationReadyEvent.class)
  void start() {
    election.start(this::lead); // If lead throws, this logs the error and campaigns again.
  }

  @PreDestroy
  void stop() {
    election.stop();
  }

  /** Returns the leader's address on any instance, so that a follower can forward requests. */
  Optional<String> url() throws InterruptedException {
    return election.leaderDetails().map(HolderDetails::note).filter(url -> !url.isEmpty());
  }

  private void lead(Term term) {
    while (term.isHeld()) {
      // stop interrupts this thread. Unlike get, join goes on waiting for the work.
      CompletableFuture.runAsync(() -> rows.write("leader", term.token(), term::isHeld)).join();
    }
  }
}
