package io.github.caddylock.driver;

import io.github.caddylock.LockClient;
import io.github.caddylock.election.Election;
import io.github.caddylock.election.Term;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;

/** The candidate of one {@code campaign} command. */
final class Campaign implements Driver.Participant {
  private final Command command;
  private final Election election;
  private final BlockingQueue<Boolean> leaves = new LinkedBlockingQueue<>();

  Campaign(LockClient client, Command command) {
    this.command = command;
    Election.Builder builder = Election.builder(client, command.text("key"));
    command.configure(builder::lease, builder::margin, builder::interval, builder::note);
    election = builder.onError(command::report).build();
  }

  @Override
  public void run() throws Exception {
    if (command.has("background")) {
      election.start(this::lead).exceptionally(reported -> null).get();
    } else {
      election.run(this::lead);
    }
  }

  @Override
  public void leave(String key, boolean fail) {
    leaves.add(fail);
  }

  @Override
  public void resign() {
    election.stop();
  }

  private void lead(Term term) throws Driver.BodyFailure {
    command.print("entered" + Answers.field("token", term.token()));
    try {
      if (leaves.take()) {
        throw new Driver.BodyFailure();
      }
    } catch (InterruptedException told) {
      command.print("told");
    }
  }
}
