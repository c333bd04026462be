package io.github.caddylock.example;

import io.github.caddylock.LockClient;
import io.github.caddylock.election.Spread;
import io.github.caddylock.election.Term;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.stream.IntStream;

/** A service without Spring whose replicas share the 16 shards of an outbox evenly. */
class Outbox {
  /** Sends a shard's next messages, and lets the database check the token. */
  interface Batches {
    void send(String shard, long token);
  }

  private final Batches batches;
  private final Executor senders;

  Outbox(Batches batches, Executor senders) {
    this.batches = batches;
    this.senders = senders;
  }

  Spread start(LockClient locks) {
    List<String> shards = IntStream.range(0, 16).mapToObj(i -> "billing/outbox/" + i).toList();
    Spread outbox = Spread.of(locks, "billing/outbox", shards);
    outbox.start(this::drain);
    return outbox; // At shutdown, call its stop before you close the client.
  }

  void drain(Term term) throws InterruptedException {
    while (term.isHeld()) {
      // A handover or a loss interrupts this thread. Unlike get, join still waits for the batch.
      CompletableFuture.runAsync(() -> batches.send(term.key(), term.token()), senders).join();
      Thread.sleep(100);
    }
  }
}
