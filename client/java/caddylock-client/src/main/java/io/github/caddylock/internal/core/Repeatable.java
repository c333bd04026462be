package io.github.caddylock.internal.core;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiConsumer;

/**
 * A request that is safe to repeat. After a late attempt it sends another, but still accepts a
 * reply to the first, because the server may only be slow.
 */
abstract class Repeatable extends Operation {
  static final long FIRST_ATTEMPT_TIMEOUT = Timer.SECOND;

  private static final int MAX_PENDING = 9;

  /** The connections on which an attempt may still be in transit. */
  final List<Long> unanswered = new ArrayList<>();

  /** The connections to give up before each attempt. */
  List<Long> toGiveUp = List.of();

  /** Until this instant, a renewal waits for the replies of earlier ones instead. */
  long giveUpAt = Timer.LONG_AGO;

  /** It doubles with each late attempt, to spare a slow server. */
  long attemptTimeout = FIRST_ATTEMPT_TIMEOUT;

  /** The number of attempts that a server may have executed. */
  int attempts;

  /** The attempt whose timeout is running, or null. */
  Call current;

  private final char op;
  private final List<Call> pending = new ArrayList<>(1);

  Repeatable(Core core, char op, String key) {
    super(core, key);
    this.op = op;
  }

  /** Returns the arguments for {@link Connection#send}. */
  abstract String arguments();

  /** Handles the reply that executed or refused the request. */
  abstract void answered(Call call, Reply reply);

  /** Handles the end without such a reply. */
  abstract void failed(RuntimeException cause);

  String facts() {
    return "";
  }

  Call transmit(Connection connection, BiConsumer<Call, Reply> onEnd) {
    return connection.send(op, core.nextTag(), facts(), arguments(), key, onEnd);
  }

  void countAttempt(int delta) {
    attempts += delta;
  }

  /** Waits if an X on the picked connection would end another that may only be slow. */
  @Override
  Connection reconsider(Connection picked) {
    if (toGiveUp.isEmpty() || core.now() >= giveUpAt || core.isHurried()) {
      return picked;
    }
    boolean wouldEnd =
        stillToGiveUp().stream()
            .flatMap(number -> core.router.find(number).stream())
            .anyMatch(other -> other != picked && other.link.address.equals(picked.link.address));
    return wouldEnd ? null : picked;
  }

  @Override
  final long send(Connection connection) {
    if (pending.size() == MAX_PENDING) {
      forget(pending.remove(MAX_PENDING - 1));
    }
    countAttempt(1);
    connection.giveUp(stillToGiveUp());
    current = transmit(connection, this::ended);
    pending.add(current);
    return attemptTimeout;
  }

  @Override
  final void late() {
    attemptTimeout =
        Math.max(attemptTimeout, Math.min(2 * attemptTimeout, core.settings.pingTimeout()));
    Connection slow = current.connection();
    slow.link.failure = new IOException(Connection.LATE);
    moveOn(slow);
  }

  void moveOn(Connection failed) {
    current = null;
    retry(failed);
  }

  @Override
  final void abort(RuntimeException cause) {
    if (finish()) {
      pending.forEach(this::forget);
      failed(cause);
    }
  }

  /** Returns toGiveUp. A renewal leaves out the connections that have answered. */
  private List<Long> stillToGiveUp() {
    if (op != 'K' || toGiveUp.isEmpty()) {
      return toGiveUp;
    }
    return toGiveUp.stream()
        .filter(old -> core.router.find(old).map(Connection::hasForgottenRenewals).orElse(true))
        .toList();
  }

  private void ended(Call call, Reply reply) {
    pending.removeIf(other -> other == call);
    if (reply == null) {
      remember(unanswered, call.connection().number);
    } else if (reply.isRetryable()) {
      countAttempt(-1);
      core.router.turnedAway(call.connection(), reply);
    } else {
      finish();
      pending.forEach(this::forget);
      answered(call, reply);
      return;
    }
    if (call == current) {
      current = null;
      retry(call.connection());
    }
  }

  private void forget(Call call) {
    call.forget();
    remember(unanswered, call.connection().number);
  }
}
