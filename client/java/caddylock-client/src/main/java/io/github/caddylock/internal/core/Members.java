package io.github.caddylock.internal.core;

import java.util.List;

/** The valid keys of a pool in the caller's order, and how many of them to take. */
public record Members(List<String> keys, int take) {
  /** The key of a request that follows a list. */
  static final String KEY = "-";

  /** The greatest length of a list. */
  public static final int MAX_MEMBERS = 256;

  private static final int MAX_TAKE = 128;

  /** Rejects a list that no server can grant. */
  public Members {
    if (keys.size() > MAX_MEMBERS) {
      throw new IllegalArgumentException(
          "the pool has " + keys.size() + " members; list at most " + MAX_MEMBERS);
    }
    Wire.checkKeys(keys);
    if (take < 1 || take > MAX_TAKE) {
      throw new IllegalArgumentException(
          "take is " + take + "; write a number from 1 to " + MAX_TAKE);
    }
    if (take > keys.size()) {
      throw new IllegalArgumentException(
          "cannot take " + take + " members of a pool of " + keys.size() + "; list more keys");
    }
  }

  /** Returns what stands for the key in exceptions and events. */
  String label() {
    List<String> shown =
        keys.size() <= 3 ? keys : List.of(keys.get(0), "...", keys.get(keys.size() - 1));
    return "{" + String.join(",", shown) + "}";
  }

  /** Reports whether a reply fits a request with this list. The server chooses its key. */
  boolean fit(Reply reply) {
    if (reply.kind == 'G') {
      return reply.tokens.size() == take && reply.tokens.lastKey() < keys.size();
    }
    return reply.kind != 'A';
  }
}
