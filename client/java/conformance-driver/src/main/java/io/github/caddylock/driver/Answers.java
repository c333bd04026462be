package io.github.caddylock.driver;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.github.caddylock.Held;
import io.github.caddylock.Holder;
import io.github.caddylock.HolderDetails;
import io.github.caddylock.KeyStatus;
import io.github.caddylock.LeaseTooShortException;
import io.github.caddylock.Lock;
import io.github.caddylock.LockClientClosedException;
import io.github.caddylock.LockLostException;
import io.github.caddylock.LockNotHeldException;
import io.github.caddylock.LockRefusedException;
import io.github.caddylock.LockTimeoutException;
import io.github.caddylock.LockUnavailableException;
import io.github.caddylock.MultiLock;
import java.net.URLEncoder;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.StringJoiner;

/** Words the client's results in the driver protocol. */
final class Answers {
  private Answers() {}

  static String tokens(Held held) {
    List<Lock> locks = held instanceof MultiLock several ? several.locks() : List.of((Lock) held);
    StringJoiner tokens = new StringJoiner(",", " token=", "");
    locks.forEach(lock -> tokens.add(Long.toString(lock.token())));
    return tokens + field("key", String.join(",", locks.stream().map(Lock::key).toList()));
  }

  static String of(KeyStatus status) {
    return field("token", status.token())
        + field("left", status.leaseLeft().toMillis())
        + field("waiters", status.waiters());
  }

  static String of(Optional<HolderDetails> found) {
    Holder holder = found.map(HolderDetails::holder).orElse(new Holder("", 0, 0, Duration.ZERO));
    return field("token", holder.token())
        + field("holders", holder.holders())
        + field("age", holder.age().toMillis())
        + field("name", holder.name())
        + field("note", found.map(HolderDetails::note).orElse(""));
  }

  static String of(Exception failure) {
    return outcome(failure) + field("message", failure.getMessage());
  }

  private static String outcome(Exception failure) {
    if (failure instanceof LockTimeoutException timeout) {
      return "timeout"
          + timeout.holder().map(holder -> field("holder", holder.name())).orElse("")
          + field("note", timeout.note());
    }
    if (failure instanceof LockNotHeldException notHeld) {
      return "not-held" + field("code", notHeld.isTaken() ? "taken" : "not-held");
    }
    if (failure instanceof LockRefusedException refused) {
      return "refused" + field("code", refused.code());
    }
    return Map.<Class<?>, String>of(
            Driver.BodyFailure.class, "failed",
            IllegalArgumentException.class, "invalid",
            LockLostException.class, "lost",
            IllegalStateException.class, "released",
            LockClientClosedException.class, "closed",
            InterruptedException.class, "cancelled",
            LeaseTooShortException.class, "lease-too-short",
            LockUnavailableException.class, "unavailable")
        .getOrDefault(failure.getClass(), "error");
  }

  static String field(String name, Object value) {
    return " " + name + "=" + URLEncoder.encode(String.valueOf(value), UTF_8);
  }
}
