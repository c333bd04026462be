package io.github.caddylock;

import java.io.Serializable;
import java.time.Duration;

/**
 * The longest-standing holder of a key. {@link HolderDetails} adds its note.
 *
 * <p>In a {@link LockTimeoutException} it is the first waiter instead, if only that blocked a
 * shared acquire. Then the token is 0, and the other numbers describe the queue.
 *
 * @param name its {@link LockClient#name}, or empty; clients choose their names, so it proves
 *     nothing
 * @param token its fencing token
 * @param holders the number of holders of the key, including this one
 * @param age the time since its grant
 */
public record Holder(String name, long token, int holders, Duration age) implements Serializable {
  /** Returns a phrase such as "held by nightly-sync on web3 for 4 min". */
  @Override
  public String toString() {
    String client = name.isEmpty() ? "an unnamed client" : name.replace("@", " on ");
    if (token == 0) {
      return "blocked by an earlier waiter: " + client + " has waited for " + roundedAge();
    }
    String others = holders > 1 ? ", and by " + (holders - 1) + " more" : "";
    return "held by " + client + " for " + roundedAge() + others;
  }

  private String roundedAge() {
    if (age.toSeconds() < 1) {
      return "less than 1 s";
    }
    if (age.toMinutes() < 2) {
      return age.toSeconds() + " s";
    }
    if (age.toHours() < 2) {
      return age.toMinutes() + " min";
    }
    return age.toDays() < 2 ? age.toHours() + " h" : age.toDays() + " days";
  }
}
