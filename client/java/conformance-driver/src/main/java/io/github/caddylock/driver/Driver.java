package io.github.caddylock.driver;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.github.caddylock.Held;
import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockClientBuilder;
import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockLostException;
import io.github.caddylock.election.Election;
import io.github.caddylock.testing.FakeLockServer;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeoutException;
import java.util.logging.LogManager;

/** Connects the client to the conformance suite. See test/conformance/drivers.md. */
public final class Driver {
  /** The error that the body of a scoped form raises on request. */
  static final class BodyFailure extends Exception {
    private static final long serialVersionUID = 1;
  }

  /** A candidate of an election, or a replica of a spread. */
  interface Participant {
    void run() throws Exception;

    void leave(String key, boolean fail);

    void resign();
  }

  private final Map<String, Thread> calls = new ConcurrentHashMap<>();
  private final Map<String, CompletableFuture<Boolean>> leaves = new ConcurrentHashMap<>();
  private final Map<String, Held> locks = new ConcurrentHashMap<>();
  private final Map<String, Participant> participants = new ConcurrentHashMap<>();
  private volatile LockClient client;

  private Driver() {}

  /** Runs each line of the standard input on a daemon thread. */
  public static void main(String[] arguments) {
    Driver driver = new Driver();
    System.out.println("ready");
    new BufferedReader(new InputStreamReader(System.in, UTF_8)).lines().forEach(driver::start);
  }

  private void start(String line) {
    Command command = Command.parse(line);
    Thread thread = new Thread(() -> System.out.println(command.id() + " " + answer(command)));
    calls.put(command.id(), thread);
    leaves.put(command.id(), new CompletableFuture<>());
    thread.setDaemon(true);
    thread.start();
  }

  private String answer(Command command) {
    try {
      return "ok" + execute(command);
    } catch (LockClientClosedException closed) {
      boolean hadLock = command.has("lock") || locks.containsKey(command.id());
      return hadLock ? "released" : Answers.of(closed);
    } catch (Exception failure) {
      return Answers.of(failure);
    }
  }

  private String execute(Command command) throws Exception {
    String key = command.text("key");
    String fields = "";
    switch (command.verb()) {
      case "open" -> open(command.builder());
      case "open-env" -> open(LockClient.builder().environment(System.getenv()));
      case "acquire" -> fields = acquire(command);
      case "run" -> run(command);
      case "campaign" -> participate(command, new Campaign(client, command));
      case "spread" -> participate(command, new Shards(client, command));
      case "resign" -> participants.get(command.text("call")).resign();
      case "fake" -> fields = Answers.field("addr", new FakeLockServer().listen());
      case "leave" -> leave(command.text("call"), key, command.has("fail"));
      case "cancel" -> calls.get(command.text("call")).interrupt();
      case "release" -> lock(command).release();
      case "renew" -> ((Lock) lock(command)).renew(command.time("lease"));
      case "detach" -> lock(command).detach();
      case "check" -> {
        Thread.sleep(command.has("block") ? command.number("block") : 0);
        lock(command).check();
      }
      case "watch" -> {
        CompletableFuture<LockLostException> loss = new CompletableFuture<>();
        lock(command).onLost(loss::complete);
        boolean closed = loss.get().reason() == LockLostException.Reason.CLIENT_CLOSED;
        throw closed ? new LockClientClosedException() : loss.get();
      }
      case "release-token" -> client.release(key, command.number("token"));
      case "renew-token" -> client.renew(key, command.number("token"), command.time("lease"));
      case "query" -> fields = Answers.of(client.query(key));
      case "holder" -> fields = Answers.of(client.holderDetails(key));
      case "leader" -> fields = Answers.of(Election.of(client, key).leaderDetails());
      case "close" -> close();
      default -> throw new UnsupportedOperationException("unknown verb " + command.verb());
    }
    return fields;
  }

  private void open(LockClientBuilder builder) {
    client = builder.logger(new ErrorLogger()).build();
  }

  private Held lock(Command command) {
    return locks.get(command.text("lock"));
  }

  private String acquire(Command command) throws InterruptedException {
    Held held;
    if (command.has("take")) {
      held = client.acquireSome(command.list("any"), command.take(), command.options());
    } else if (command.has("any")) {
      held = client.acquireAny(command.list("any"), command.options());
    } else if (command.has("keys")) {
      held = client.acquireAll(command.list("keys"), command.options());
    } else {
      held = client.acquire(command.text("key"), command.options());
    }

    locks.put(command.id(), held);
    return Answers.tokens(held);
  }

  private void run(Command command) throws Exception {
    if (command.has("take")) {
      client.withSome(
          command.list("any"), command.take(), command.options(), held -> body(command, held));
    } else if (command.has("any")) {
      client.withAny(command.list("any"), command.options(), held -> body(command, held));
    } else if (command.has("keys")) {
      client.withLocks(command.list("keys"), command.options(), held -> body(command, held));
    } else {
      client.withLock(command.text("key"), command.options(), held -> body(command, held));
    }
  }

  private Void body(Command command, Held held) throws Exception {
    String id = command.id();
    locks.put(id, held);
    System.out.println(id + " entered" + Answers.tokens(held));
    CompletableFuture<Boolean> leave = leaves.get(id);
    boolean worksHere = !command.has("elsewhere");
    boolean fail = false;
    try {
      fail = worksHere && "true".equals(command.text("stubborn")) ? leave.join() : leave.get();
    } finally {
      if (worksHere && !fail && !held.isHeld()) {
        held.close();
      }
    }

    if (fail) {
      throw new BodyFailure();
    }
    return null;
  }

  private void participate(Command command, Participant participant) throws Exception {
    LogManager.getLogManager().reset(); // It would log to the standard error.
    participants.put(command.id(), participant);
    participant.run();
  }

  private void leave(String call, String key, boolean fail) {
    if (participants.containsKey(call)) {
      participants.get(call).leave(key, fail);
    } else {
      leaves.get(call).complete(fail);
    }
  }

  private void close() throws InterruptedException, TimeoutException {
    client.close();
    for (Thread thread : Thread.getAllStackTraces().keySet()) {
      if (thread.getName().startsWith("caddylock-")) {
        thread.join(5000); // On a busy machine, an ending thread can outlast the client's wait.
        if (thread.isAlive()) {
          throw new TimeoutException(thread.getName() + " is still running");
        }
      }
    }
  }
}
