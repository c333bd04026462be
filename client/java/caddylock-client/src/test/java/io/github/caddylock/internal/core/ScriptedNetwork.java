package io.github.caddylock.internal.core;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongPredicate;
import java.util.function.LongUnaryOperator;
import java.util.function.UnaryOperator;

/** A network in virtual time, on which the test plays the server. It answers hellos itself. */
final class ScriptedNetwork extends VirtualReactor {
  /** The address and the millisecond of each dial, as "a:1@200". */
  final List<String> dials = new ArrayList<>();

  /** The requests, without their tags, hellos and pings. */
  final List<String> requests = new ArrayList<>();

  /** The role, active address and generation of each reachable address. */
  final Map<String, String> hellos = new HashMap<>();

  final List<Peer> peers = new ArrayList<>();
  final List<String> warnings = new ArrayList<>();

  /** The client ID of each hello. */
  final List<String> ids = new ArrayList<>();

  /** The error code for the hellos with an ID. */
  final Map<String, String> rejected = new HashMap<>();

  /** Added to the clock without firing timers, as in a pause of the JVM. */
  long pause;

  /** Returns the reply to a request, as for {@link #reply}, or null to leave it to the test. */
  UnaryOperator<String> server = request -> null;

  /** How long a dial to a reachable address takes. */
  long dialTime;

  /** How much of that time is the lookup. */
  long lookupTime;

  /** Returns the client's own part of a dial, given the dial's age. */
  LongUnaryOperator ownTime = age -> 0;

  /** Whether a dial of this age waits for the server's part of the handshake. */
  LongPredicate awaitsHandshake = age -> false;

  /** Runs at each reading of the clock, each write and each message, and may throw. */
  volatile Runnable fault = () -> {};

  /** Whether a step has failed. */
  volatile boolean damaged;

  /** How many of the next dials, and of the next closes of a connection, run out of memory. */
  int failingDials;

  int failingCloses;

  boolean answersHellos = true;

  private Peer lastPeer;
  String lastTag;

  /** A {@link #server} that grants, renews and releases every key, with the token 7. */
  static String agree(String request) {
    String key = request.substring(request.lastIndexOf(' ') + 1);
    return "AKR".indexOf(request.charAt(0)) < 0 ? null : request.charAt(0) + "# 7 " + key;
  }

  /** Answers the last request. "#" stands for its tag. */
  void reply(String line) {
    run(() -> lastPeer.listener.received(line.replace("#", lastTag)));
  }

  String lastRequest() {
    return requests.get(requests.size() - 1);
  }

  /** Breaks the connections, and answers all later hellos under the first ID with an error. */
  void reject(String code) {
    rejected.put(ids.get(0), code);
    reset();
  }

  /** Breaks the connections and the dials. */
  void reset() {
    run(() -> List.copyOf(peers).forEach(peer -> peer.listener.failed(new IOException("reset"))));
  }

  void cut(String address) {
    hellos.remove(address);
    run(
        () ->
            peers.stream()
                .filter(peer -> peer.address.equals(address))
                .toList()
                .forEach(peer -> peer.listener.failed(new IOException("reset"))));
  }

  @Override
  public long now() {
    fault.run();
    return super.now() + pause;
  }

  @Override
  protected void stepFailed() {
    damaged = true;
  }

  @Override
  public void log(Level level, String message) {
    fault.run();
    if (level == Level.WARNING) {
      warnings.add(message);
    }
  }

  @Override
  protected Transport dial(String address, Transport.Listener listener) {
    if (failingDials > 0) {
      failingDials--;
      throw new OutOfMemoryError();
    }
    dials.add(address + "@" + now() / Timer.MILLISECOND);
    Peer peer = new Peer(address, listener);
    peers.add(peer);
    if (hellos.containsKey(address)) {
      peer.opening.after(dialTime);
    } else {
      new Timer(this, () -> listener.failed(new IOException("refused"))).after(0);
    }
    return peer;
  }

  final class Peer implements Transport {
    private String id;
    private final String address;
    private final Listener listener;
    private final Timer opening;
    private final long dialedAt = now();

    Peer(String address, Listener listener) {
      this.address = address;
      this.listener = listener;
      opening = new Timer(ScriptedNetwork.this, listener::opened);
    }

    @Override
    public long ownTime() {
      return ownTime.applyAsLong(now() - dialedAt);
    }

    @Override
    public boolean awaitsHandshake() {
      return awaitsHandshake.test(now() - dialedAt);
    }

    @Override
    public Lookup lookup() {
      return now() - dialedAt < lookupTime ? Lookup.RUNNING : Lookup.endedAfter(lookupTime);
    }

    @Override
    public void write(String line) {
      fault.run();
      if (line.startsWith("H")) {
        id = line.split(" ")[1];
        ids.add(id);
        String reply =
            rejected.containsKey(id)
                ? "E H " + rejected.get(id) + " -"
                : "H lock/1 " + hellos.get(address);
        if (answersHellos) {
          new Timer(ScriptedNetwork.this, () -> listener.received(reply)).after(0);
        }
      } else if (line.startsWith("K#1 0 can ")) {
        String reply = rejected.containsKey(id) ? "E K need-hello facts details" : "F monitor";
        new Timer(ScriptedNetwork.this, () -> listener.received(reply)).after(0);
      } else if (!line.startsWith("P")) {
        lastPeer = this;
        lastTag = line.split("[ +]")[0].substring(1);
        requests.add(line.replaceFirst("#\\d+", ""));

        String answer = server.apply(lastRequest());
        if (answer != null) {
          String tagged = answer.replace("#", lastTag);
          new Timer(ScriptedNetwork.this, () -> listener.received(tagged)).after(0);
        }
      }
    }

    @Override
    public void close() {
      opening.cancel();
      peers.remove(this);
      if (failingCloses > 0) {
        failingCloses--;
        throw new OutOfMemoryError();
      }
    }
  }
}
