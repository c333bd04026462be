package io.github.caddylock.testing;

import io.github.caddylock.LockOptions;
import io.github.caddylock.internal.core.Notes;
import io.github.caddylock.internal.core.Reactor;
import io.github.caddylock.internal.core.Timer;
import io.github.caddylock.internal.core.Transport;
import io.github.caddylock.internal.core.Wire;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The fake's side of a connection. Its client is in memory, or behind the {@link FakePort}. */
final class FakeSession implements Transport {
  private static final Pattern NAMED_ID = Pattern.compile("(.+)\\.([^.]*)\\.[^.]*");
  private static final Pattern TAKE = Pattern.compile("\\+take=(\\d+)");
  private static final Pattern RANK = Pattern.compile("\\+rank=(\\d+)");

  private final Reactor reactor;
  private final Consumer<String> replies;
  private final Function<String, FakeKey> keys;
  private final FakePools pools;
  private final Set<FakeKey> requested = new HashSet<>();
  private final List<FakePools.Member> listed = new ArrayList<>();
  private String clientId = UUID.randomUUID().toString();
  private boolean wantsDetails;
  private boolean closed;

  FakeSession(
      Reactor reactor, Consumer<String> replies, Function<String, FakeKey> keys, FakePools pools) {
    this.reactor = reactor;
    this.replies = replies;
    this.keys = keys;
    this.pools = pools;
  }

  @Override
  public void write(String line) {
    soon(() -> serve(line));
  }

  @Override
  public void close() {
    closed = true;
    requested.forEach(key -> key.dropWaitersOf(this));
    pools.dropWaitersOf(this);
  }

  /** Executes a request now. A malformed one throws. */
  void serve(String line) {
    if (!listed.isEmpty() && line.charAt(0) != 'L') {
      servePool(line.split(" "));
      return;
    }

    switch (line.charAt(0)) {
      case 'L' -> {
        String[] fields = line.split(" ", 3);
        listed.add(new FakePools.Member(keys.apply(fields[2]), limitIn("/" + fields[1])));
      }
      case 'H' -> {
        clientId = line.split(" ")[1];
        reply(line.split(" ")[0], "lock/1 active - 1");
      }
      case 'A' -> acquire(line.split(" ", 4));
      case 'R' -> withToken(line.split(" ", 3), FakeKey::release);
      case 'K' -> keep(line.split(" ", 4));
      case 'C' -> {
        String[] fields = line.split(" ", 3);
        keys.apply(fields[2]).cancel(clientId + "#" + fields[1]);
        reply(line);
      }
      case 'Q' -> {
        String[] fields = line.split(" ", 2);
        boolean declares = fields[0].contains("+monitor=");
        reply("Q" + tag(fields), declares ? "0 0 0" : keys.apply(fields[1]).status(), fields[1]);
      }
      case 'P', 'X' -> reply(line);
      default -> throw new IllegalArgumentException("unknown request");
    }
  }

  private void acquire(String[] fields) {
    long lease = nanos(fields[1].split("/")[0]);
    int limit = limitIn(fields[1]);
    long wait = waitIn(fields[2]);
    Consumer<Long> onEnd =
        token -> reply(token == 0 ? "T" + tag(fields) : "A" + tag(fields) + " " + token, fields[3]);
    String id = clientId + (tag(fields).isEmpty() ? UUID.randomUUID() : tag(fields));
    String note = Notes.fromFacts(fields[0]);

    FakeKey key = keys.apply(fields[3]);
    requested.add(key);
    key.acquire(new FakeKey.Request(this, id, clientName(), note, lease, limit, onEnd), wait);
  }

  private void servePool(String[] fields) {
    List<FakePools.Member> members = List.copyOf(listed);
    listed.clear();
    if (fields[0].startsWith("C")) {
      String target = clientId + "#" + fields[1];
      pools.leave(target);
      members.forEach(member -> member.key().cancel(target));
      reply(fields);
      return;
    }

    Matcher fact = TAKE.matcher(fields[0]);
    int take = fact.find() ? Integer.parseInt(fact.group(1)) : 1;
    if (!fields[0].startsWith("A#") || take < 1 || take > members.size()) {
      throw new IllegalArgumentException("the request does not fit its list");
    }

    String id = clientId + tag(fields);
    String note = Notes.fromFacts(fields[0]);
    BiConsumer<String, String> answer = (letter, rest) -> reply(letter + tag(fields), rest);
    pools.acquire(
        new FakePools.Demand(this, id, clientName(), note, nanos(fields[1]), members, take, answer),
        waitIn(fields[2]));
  }

  private static long waitIn(String field) {
    return switch (field) {
      case "try" -> 0;
      case "0" -> Timer.NEVER;
      default -> nanos(field);
    };
  }

  /** Returns name@host for an ID of the form name.host.random. */
  private String clientName() {
    Matcher id = NAMED_ID.matcher(clientId);
    if (!id.matches()) {
      return "-";
    }
    return id.group(2).isEmpty() ? id.group(1) : id.group(1) + "@" + id.group(2);
  }

  private static int limitIn(String field) {
    String limit = (field + "/1").split("/")[1];
    return limit.equals("*") ? LockOptions.UNLIMITED : Integer.parseInt(limit);
  }

  private void keep(String[] fields) {
    if (fields[2].startsWith("who")) {
      who(fields);
    } else if (fields[2].equals("can")) {
      wantsDetails = List.of(fields[3].split(" ")).contains("details");
      reply("F" + tag(fields), "facts outcome pools note monitor rank");
    } else if (fields[2].equals("ready")) {
      reply("P" + tag(fields));
    } else {
      long lease = nanos(fields[2]);
      withToken(fields, (key, token) -> key.renew(token, lease));
    }
  }

  private void who(String[] fields) {
    FakeKey key = keys.apply(fields[3]);
    FakeKey.Blocker blocker = key.blocker(limitIn(fields[2]));
    String facts = wantsDetails ? Notes.toFact(blocker.note()) : "";
    Matcher ranked = RANK.matcher(fields[0]);
    if (ranked.find()) {
      facts += "+rank=" + key.rank(Long.parseLong(ranked.group(1)));
    }
    reply("W" + tag(fields) + facts, blocker.fields(), fields[3]);
  }

  private void withToken(String[] fields, BiConsumer<FakeKey, Long> action) {
    String name = fields[fields.length - 1];
    long token = Long.parseLong(fields[1]);
    Optional<String> refusal = keys.apply(name).refusal(token);
    if (refusal.isPresent()) {
      reply("E" + tag(fields), fields[0].substring(0, 1), refusal.get(), name);
    } else {
      reply(fields[0].charAt(0) + tag(fields), fields[1], name);
      action.accept(keys.apply(name), token);
    }
  }

  private void reply(String... fields) {
    soon(() -> replies.accept(String.join(" ", fields)));
  }

  /** Runs an action after the current step, unless the session has closed. */
  void soon(Runnable action) {
    Runnable unlessClosed =
        () -> {
          if (!closed) {
            action.run();
          }
        };
    new Timer(reactor, unlessClosed).after(0);
  }

  private static String tag(String[] fields) {
    return fields[0].split("\\+")[0].substring(1);
  }

  private static long nanos(String time) {
    return Wire.parseTime(time).toNanos();
  }
}
