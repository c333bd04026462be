package io.github.caddylock.driver;

import io.github.caddylock.LockClient;
import io.github.caddylock.election.Spread;
import io.github.caddylock.election.Term;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;

/** The replica of one {@code spread} command. */
final class Shards implements Driver.Participant {
  private final Command command;
  private final Spread spread;
  private final Map<String, BlockingQueue<Boolean>> leaves = new ConcurrentHashMap<>();

  Shards(LockClient client, Command command) {
    this.command = command;
    Spread.Builder builder = Spread.builder(client, command.text("group"), command.list("keys"));
    command.configure(builder::lease, builder::margin, builder::interval, builder::note);
    spread = builder.onError(command::report).build();
  }

  @Override
  public void run() throws Exception {
    if (command.has("background")) {
      spread.start(this::work).exceptionally(reported -> null).get();
    } else {
      spread.run(this::work);
    }
  }

  @Override
  public void leave(String key, boolean fail) {
    leavesOf(key).add(fail);
  }

  @Override
  public void resign() {
    Thread stopping = new Thread(spread::stop); // It waits for stubborn work.
    stopping.setDaemon(true);
    stopping.start();
  }

  private void work(Term term) throws Driver.BodyFailure, InterruptedException {
    print("entered", term);
    InterruptedException told = null;
    Boolean fail = null;
    while (fail == null) {
      try {
        fail = leavesOf(term.key()).take();
      } catch (InterruptedException interrupt) {
        print("told", term);
        told = interrupt;
        if (!command.has("stubborn")) {
          throw told;
        }
      }
    }

    if (fail) {
      throw new Driver.BodyFailure();
    }
    if (told != null) {
      throw told;
    }
  }

  private BlockingQueue<Boolean> leavesOf(String key) {
    return leaves.computeIfAbsent(key, unused -> new LinkedBlockingQueue<>());
  }

  private void print(String event, Term term) {
    command.print(
        event
            + Answers.field("key", term.key())
            + Answers.field("token", term.token())
            + Answers.field("at", System.currentTimeMillis()));
  }
}
