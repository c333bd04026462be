package io.github.caddylock.example;

import io.github.caddylock.LockClient;
import io.github.caddylock.election.Spread;
import io.github.caddylock.election.Term;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.stream.IntStream;

/** A service without Spring whose replicas share the 16 shards of an outbox evenly. */
class Relay {
  /** Your table of messages. Give each call a timeout of a few seconds. */
  interface Outbox {
    /** Returns the shard's oldest messages that are not marked as sent. There may be none. */
    List<String> next(String shard);

    void send(String message, long token);

    /** Marks the messages in one transaction, which checks the token. */
    void markSent(List<String> batch, long token);
  }

  private final Outbox outbox;
  private final Executor senders;

  /** The executor needs a thread for each shard, as a cached thread pool has. */
  Relay(Outbox outbox, Executor senders) {
    this.outbox = outbox;
    this.senders = senders;
  }

  Spread start(LockClient locks) {
    List<String> shards = IntStream.range(0, 16).mapToObj(i -> "billing/outbox/" + i).toList();
    Spread spread = Spread.of(locks, "billing/outbox", shards);
    spread.start(this::relay);
    return spread; // At shutdown, call its stop before you close the client.
  }

  void relay(Term term) throws InterruptedException {
    while (term.isHeld()) {
      // A handover interrupts this thread. Unlike get, join still waits for the batch.
      CompletableFuture.runAsync(() -> sendBatch(term), senders).join();
      Thread.sleep(250);
    }
  }

  void sendBatch(Term term) {
    List<String> batch = outbox.next(term.key());
    for (String message : batch) {
      term.checkLock(); // It throws after a loss, but not at a handover.
      outbox.send(message, term.token());
    }
    outbox.markSent(batch, term.token());
  }
}
