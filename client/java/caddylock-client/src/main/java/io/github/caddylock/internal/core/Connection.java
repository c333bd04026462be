package io.github.caddylock.internal.core;

import io.github.caddylock.internal.config.ClientId;
import java.io.IOException;
import java.net.ProtocolException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Predicate;

/**
 * A pipelined connection, from its dial to its end. It sends the hello and the pings, and matches
 * replies to calls.
 */
final class Connection implements Transport.Listener {
  static final String LATE = "timed out waiting for a reply";
  static final String SUPERSEDED = "the active lock server changed";

  private static final String TOO_OLD = "the server is too old for this client; upgrade the server";
  private static final int MAX_HELLOS = 10;
  private static final int MAX_GIVEN_UP = 1024;
  private static final int MAX_GRANTS = 1024;
  private static final int MAX_REROUTED = 1024;

  /** The time between checks of a dial that is overdue only because the client is slow. */
  private static final long SLOW_DIAL_CHECK = 50 * Timer.MILLISECOND;

  /**
   * A slow lookup earns its dial this much more time. A lookup takes 5 seconds if the first name
   * server is silent, which is the whole default timeout.
   */
  private static final long LOOKUP_GRACE = 3 * Timer.SECOND;

  final Link link;
  long number;
  boolean active;
  long generation;

  /** What the hello or the latest notice said. A reply can overtake the notice of a promotion. */
  boolean standby;

  /** The change of the active node for which a replay last started here. */
  long replayedFor;

  /**
   * Whether the dial was waiting for the server's answer at half of its time. That leaves out a
   * refused or lost dial, a slow lookup and a slow client.
   */
  boolean dialUnanswered;

  private final Core core;
  private final Transport transport;
  private final Map<Long, Call> pending = new LinkedHashMap<>();
  private final Set<Long> givenUp = new HashSet<>();
  private final Timer pinger;
  private final Timer silence;
  private final Timer halfTime;
  private final long dialedAt;

  /** The tokens delivered last, which tell a duplicate reply from a stray grant. */
  private final long[] grants = new long[MAX_GRANTS];

  /**
   * The tags of the acquires that a notice took off this connection. Their grants are not stray,
   * because the resend collects the same token, or the cancellation frees it.
   */
  private final Set<Long> rerouted = new HashSet<>();

  /** The tags of the unanswered renewals that are no longer pending. */
  private final Set<Long> forgottenRenewals = new HashSet<>();

  /** The notices that arrived between the two replies of the handshake. */
  private final List<Reply> earlyNotices = new ArrayList<>();

  /** The reply to an accepted hello, or null. */
  private Reply welcome;

  /** Whether the server has named the abilities that the client needs. */
  private boolean able;

  private ClientId id;
  private String accessToken;
  private int nextGrant;
  private int hellos;
  private boolean greeted;
  private boolean draining;
  private boolean closed;
  private long sequence;

  /** Replies to the calls up to this one do not show that the server is active again. */
  private long inactiveThrough;

  /** When the newest answered request was sent. The server decided every later reply after that. */
  private long lastEcho;

  private long pingTag;
  private long pingSent;

  Connection(Core core, Link link) {
    this.core = core;
    this.link = link;
    pinger = core.timer(this::ping);
    silence = core.timer(this::timedOut);
    dialedAt = core.now();
    halfTime = core.timer(this::noteHalfTime);
    transport = core.reactor.dial(link.address, this);
    silence.after(core.settings.dialTimeout());
    halfTime.after(core.settings.dialTimeout() / 2);
  }

  @Override
  public void opened() {
    core.identity.greet(this);
  }

  void sendHello(ClientId id, long number) {
    this.id = id;
    this.number = number;
    accessToken = core.settings.accessToken().current();
    write("H " + id.text() + " " + number + (accessToken.isEmpty() ? "" : " " + accessToken));
    write("K#1 0 can facts details");
  }

  @Override
  public void received(String line) {
    try {
      Reply reply = Reply.parse(line);
      if (reply.isError() && reply.op == 0) {
        close("error from the server: " + Wire.printable(reply.key));
      } else if (greeted) {
        silence.cancel();
        dispatch(reply);
      } else if (id != null) {
        handshake(reply);
      }
    } catch (ProtocolException malformed) {
      failed(malformed);
    }
  }

  @Override
  public void failed(Exception cause) {
    if (closed) {
      return;
    }
    closed = true;
    pinger.cancel();
    silence.cancel();
    halfTime.cancel();
    transport.close();
    core.identity.closed(this);
    if (greeted) {
      core.identity.disconnected(id);
      // The router comes first, so that the failed calls do not pick this connection again.
      core.router.disconnected(this, cause);
      failCalls(call -> true);
    } else {
      link.dialFailed(this, cause);
    }
  }

  void close(String reason) {
    failed(new IOException(reason));
  }

  /** Sends a request. Its arguments are empty or end with a space. */
  Call send(char op, long tag, String arguments, String key, BiConsumer<Call, Reply> onEnd) {
    return send(op, tag, "", arguments, key, onEnd);
  }

  /** Sends a request with facts, such as "+outcome=ok". */
  Call send(
      char op,
      long tag,
      String facts,
      String arguments,
      String key,
      BiConsumer<Call, Reply> onEnd) {
    return send(
        new Call(this, op, tag, key, null, core.now(), ++sequence, onEnd), facts, arguments);
  }

  private Call send(Call call, String facts, String arguments) {
    pending.put(call.tag(), call);
    if (!rerouted.isEmpty()) {
      rerouted.remove(call.tag()); // A second grant on this connection would be stray.
    }
    String head = call.letter() + "#" + Long.toUnsignedString(call.tag()) + facts;
    write(head + " " + arguments + call.key());
    return call;
  }

  /** Sends the members of a pool, and then their acquire or cancellation. */
  Call sendList(
      char op,
      long tag,
      String facts,
      String arguments,
      Members members,
      int limit,
      BiConsumer<Call, Reply> onEnd) {
    members.keys().forEach(key -> write(Wire.member(key, limit)));
    Call call = new Call(this, op, tag, Members.KEY, members, core.now(), ++sequence, onEnd);
    return send(call, facts, arguments);
  }

  /** Makes the server ignore requests that are still in transit on other connections. */
  void giveUp(List<Long> others) {
    for (long other : others) {
      if (givenUp.size() == MAX_GIVEN_UP) {
        givenUp.clear();
      }
      if (other != number && givenUp.add(other)) {
        write("X " + other);
      }
    }
  }

  /** Stops waiting for the reply to a call. */
  void forget(Call call) {
    if (call.op() == 'K' && pending.containsKey(call.tag())) {
      forgottenRenewals.add(call.tag());
    }
    remove(call);
  }

  boolean hasForgottenRenewals() {
    return !forgottenRenewals.isEmpty();
  }

  /** Closes the connection once no reply is pending. */
  void drain() {
    draining = true;
    closeSoonIfDrained();
  }

  /** Returns how long the dial has waited for the network and the server. */
  long dialWait() {
    return core.now() - dialedAt - transport.ownTime();
  }

  /** Reports whether the client's computing took longer than a dial may, and the server did not. */
  boolean wasSlowItself() {
    long timeout = core.settings.dialTimeout();
    return transport.ownTime() >= timeout && dialWait() < timeout;
  }

  boolean isClosed() {
    return closed;
  }

  boolean isInUse() {
    return !closed && !draining;
  }

  boolean hasPending() {
    return !pending.isEmpty();
  }

  /**
   * Goes on with a standby that has become active, and that executes the pending acquires. If only
   * the address has moved to the active node, a redirect replaces the connection.
   */
  void promote(long newGeneration) {
    active = true;
    generation = newGeneration;
    link.failure = null;
  }

  void markInactive() {
    active = false;
    inactiveThrough = sequence;
  }

  /** Ends the pending acquires without a reply, and remembers their tags. */
  void rerouteAcquires() {
    if (rerouted.size() >= MAX_REROUTED) {
      rerouted.clear(); // That can only cost an acquire its place in the queue.
    }
    pending.values().stream()
        .filter(call -> call.op() == 'A')
        .map(Call::tag)
        .forEach(rerouted::add);
    failCalls(call -> call.op() == 'A');
  }

  private void remove(Call call) {
    pending.remove(call.tag());
    closeSoonIfDrained();
  }

  /** Ends the chosen calls without a reply, so that their operations resend them. */
  private void failCalls(Predicate<Call> chosen) {
    for (Call call : List.copyOf(pending.values())) {
      if (pending.get(call.tag()) == call && chosen.test(call)) {
        remove(call);
        call.onEnd().accept(call, null);
      }
    }
  }

  /** Sends nothing under an ID that the client has left to a copy of its process. */
  private void write(String line) {
    if (id == core.identity.id()) {
      transport.write(line);
    }
  }

  private void handshake(Reply reply) throws ProtocolException {
    if (reply.kind == 'H') {
      welcome = reply;
    } else if (reply.op == 'H') {
      helloRefused(reply);
    } else if (reply.op == 0 && welcome != null) {
      earlyNotices.add(reply);
    } else if (reply.kind == 'F' && List.of(reply.key.split(" ")).contains("monitor")) {
      able = true; // Such a server has all the other abilities too.
    } else if (reply.kind == 'F' || (reply.op == 'K' && !reply.code.equals("need-hello"))) {
      throw new ProtocolException(TOO_OLD);
    }
    if (welcome != null && able) {
      open();
    }
  }

  private void open() {
    greeted = true;
    core.identity.endTurn(this);
    active = welcome.active;
    standby = !active;
    generation = welcome.generation;
    silence.cancel();
    halfTime.cancel();
    pinger.after(core.settings.pingInterval());
    core.router.connected(this, welcome.address);
    for (Reply notice : earlyNotices) {
      if (!closed) {
        dispatch(notice);
      }
    }
  }

  private void helloRefused(Reply reply) {
    if (reply.isClientInUse() && core.identity.provesCopy(number)) {
      core.becomeNewClient();
    } else if (reply.isClientInUse() && ++hellos < MAX_HELLOS) {
      opened(); // A connection with a greater number has overtaken this one.
    } else {
      failed(Refusals.of(reply));
    }
  }

  private void dispatch(Reply reply) {
    if (reply.kind == 'P') {
      if (reply.tag == pingTag) {
        lastEcho = Math.max(lastEcho, pingSent);
        pingTag = 0;
      }
    } else if (reply.op == 0) {
      core.router.noticed(this, reply.address, reply.generation);
    } else {
      Call call = reply.tag != 0 ? pending.get(reply.tag) : oldestAnsweredBy(reply);
      if (call == null) {
        releaseIfStray(reply);
        if (forgottenRenewals.remove(reply.tag) && forgottenRenewals.isEmpty()) {
          core.router.wakeSearching();
        }
      } else if (call.isAnsweredBy(reply)) {
        deliver(call, reply);
      } else {
        close("a reply does not match the request with its tag");
      }
    }
  }

  private Call oldestAnsweredBy(Reply reply) {
    return pending.values().stream().filter(c -> c.isAnsweredBy(reply)).findFirst().orElse(null);
  }

  private void deliver(Call call, Reply reply) {
    remove(call);
    if (reply.kind == 'A') {
      grants[nextGrant] = reply.token;
      nextGrant = (nextGrant + 1) % MAX_GRANTS;
    }
    lastEcho = Math.max(lastEcho, call.sent());
    reply.notBefore = lastEcho;
    reply.tokenWithheld = core.settings.tokenWithheld();
    reply.outdated = Refusals.rejectsCredentials(reply.code) && isOutdated();
    if (reply.outdated) {
      core.router.replaceOutdated(this);
    }
    // A standby answers bad-lease itself if it cannot parse the request.
    if (!active
        && call.sequence() > inactiveThrough
        && !reply.isRetryable()
        && !reply.isBadLease()) {
      core.router.provedActive(this);
    }
    call.onEnd().accept(call, reply);
  }

  private boolean isOutdated() {
    return !core.settings.accessToken().reload().equals(accessToken) || transport.isOutdated();
  }

  private void releaseIfStray(Reply reply) {
    if (reply.kind == 'A'
        && !rerouted.contains(reply.tag)
        && Arrays.stream(grants).noneMatch(token -> token == reply.token)
        && !core.grants.has(reply.key, reply.token)) {
      write("R#" + core.nextTag() + " " + reply.token + " " + reply.key);
    }
  }

  /** Leaves a moment for replies that no call waits for, because they may be stray grants. */
  private void closeSoonIfDrained() {
    if (draining && !closed && pending.isEmpty()) {
      pinger.at(Math.min(pinger.due(), core.now() + Timer.SECOND));
    }
  }

  private void ping() {
    if (draining && pending.isEmpty()) {
      close(SUPERSEDED);
      return;
    }
    long tag = core.nextTag();
    if (pingTag == 0) {
      pingTag = tag;
      pingSent = core.now();
    }
    write("P#" + tag);
    pinger.after(core.settings.pingInterval());
    silence.at(Math.min(silence.due(), core.now() + core.settings.pingTimeout()));
  }

  /** A process that was paused until the timeout has had no chance to read an answer. */
  private void noteHalfTime() {
    boolean awaitsServer = id != null || transport.awaitsHandshake();
    dialUnanswered = awaitsServer && core.now() - dialedAt < core.settings.dialTimeout();
  }

  private void timedOut() {
    if (greeted) {
      String seconds = Wire.time(core.settings.pingTimeout());
      close("the server was silent for " + seconds + " s after a ping");
    } else {
      dialTimedOut();
    }
  }

  private void dialTimedOut() {
    long timeout = core.settings.dialTimeout();
    boolean extended =
        transport.lookup() != Transport.Lookup.QUICK && !core.settings.dialTimeoutSet();
    long limit = extended ? timeout + LOOKUP_GRACE : timeout;
    long waited = dialWait();

    if (waited < timeout) {
      silence.after(SLOW_DIAL_CHECK);
    } else if (waited < limit) {
      silence.after(limit - waited);
      link.dialOverdue(this, new IOException(describeTimeout(timeout)));
    } else {
      close(describeTimeout(limit));
    }
  }

  private String describeTimeout(long time) {
    if (transport.lookup() == Transport.Lookup.RUNNING) {
      return "timed out looking up the host's name";
    }
    return "no connection within " + Wire.time(time) + " s";
  }
}
