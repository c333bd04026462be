package io.github.caddylock.driver;

import io.github.caddylock.LockClient;
import io.github.caddylock.election.Election;
import io.github.caddylock.election.Term;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.logging.LogManager;

/** The candidate of one {@code campaign} command. */
final class Campaign {
  private final Command command;
  private final Election election;
  private final BlockingQueue<Boolean> leaves = new LinkedBlockingQueue<>();

  Campaign(LockClient client, Command command) {
    LogManager.getLogManager().reset(); // An election would log to the standard error.

    this.command = command;
    Election.Builder builder = Election.builder(client, command.text("key"));
    if (command.has("lease")) {
      builder.lease(command.time("lease"));
    }
    if (command.has("margin")) {
      builder.margin(command.time("margin"));
    }
    if (command.has("interval")) {
      builder.interval(command.time("interval"));
    }
    if (command.has("note")) {
      builder.note(command.text("note"));
    }
    election = builder.onError(e -> print("reported" + Answers.field("message", e))).build();
  }

  void run() throws Exception {
    if (command.has("background")) {
      election.start(this::lead).exceptionally(reported -> null).get();
    } else {
      election.run(this::lead);
    }
  }

  void leave(boolean fail) {
    leaves.add(fail);
  }

  void resign() {
    election.stop();
  }

  private void lead(Term term) throws Driver.BodyFailure {
    print("entered" + Answers.field("token", term.token()));
    try {
      if (leaves.take()) {
        throw new Driver.BodyFailure();
      }
    } catch (InterruptedException told) {
      print("told");
    }
  }

  private void print(String answer) {
    System.out.println(command.id() + " " + answer);
  }
}
