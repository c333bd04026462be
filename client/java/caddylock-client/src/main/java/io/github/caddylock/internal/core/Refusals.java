package io.github.caddylock.internal.core;

import io.github.caddylock.LockException;
import io.github.caddylock.LockNotHeldException;
import io.github.caddylock.LockRefusedException;

/** Explains the error codes of the server. */
final class Refusals {
  static final String OVER_MAX_LEASE =
      " exceeds the max_lease of the server or of this client's quota";

  private static final String DENIED =
      "its access rules do not allow it, the access token has expired or was removed, "
          + "or an operator has removed the request from a queue";

  private static final String UNKNOWN_TOKEN = "the access token is unknown or has expired";

  /** The server's reply does not name the rule, so this is the likely remedy. */
  private static final String CHECK_PREFIX =
      "check the key's prefix: a team's keys usually begin with its name, as in TEAM/KEY";

  private static final String TOKEN_WITHHELD =
      "; the enclosing 'caddylock run' withheld its access token: use --pass-secrets there, "
          + "or set LOCK_ACCESS_TOKEN_FILE in place of its --access-token-file";

  private Refusals() {}

  /** Returns the failure in the reply to a release or renewal, or null. */
  static LockException forToken(Reply reply, long token) {
    if (reply.isNotHeld()) {
      return new LockNotHeldException(reply.key, token, reply.isTaken());
    }
    return reply.isError() ? of(reply) : null;
  }

  /** Returns the failure in the reply to a request for a rank, or null. */
  static LockException forRank(Reply reply) {
    if (reply.isError()) {
      return of(reply);
    }
    return reply.rank() == null ? new ServersTooOldException() : null;
  }

  static LockRefusedException of(Reply reply) {
    String advice = reply.tokenWithheld && reply.code.equals("denied") ? TOKEN_WITHHELD : "";
    return of(reply, explain(reply) + advice);
  }

  static LockRefusedException of(Reply reply, String reason) {
    String subject = reply.op == 'H' ? "the client" : "the request for \"" + reply.key + "\"";
    return new LockRefusedException(
        reply.code, "the lock server refused " + subject + ": " + reason);
  }

  /** Explains a denied acquire with the answer to {@link Lookup#why}, which may be null. */
  static LockRefusedException ofDenial(Reply denial, Reply why) {
    boolean unknownToken = why != null && why.cause.equals("unknown-access-token");
    return unknownToken ? of(denial, UNKNOWN_TOKEN) : of(denial);
  }

  /** Reports whether a link failed because a server rejects the client's token or certificate. */
  static boolean rejectsClient(Exception failure) {
    return failure instanceof LockRefusedException refused && rejectsCredentials(refused.code());
  }

  static boolean rejectsCredentials(String code) {
    return code.equals("denied") || code.equals("cert-revoked");
  }

  private static String explain(Reply reply) {
    return switch (reply.code) {
      case "bad-lease" -> "the lease" + OVER_MAX_LEASE;
      case "bad-key" -> "the key is longer than the server's max_key_bytes";
      case "bad-limit" -> "the access rules fix another limit of holders for the key";
      case "too-many-keys" -> "the key limit of this client or of the server is reached";
      case "too-many-waiters" -> "the waiter limit of the key, client or server is reached";
      case "too-many-conns" -> "the connection limit of this client is reached";
      case "too-many-jobs" ->
          "the job limit of this client is reached; retire a job with 'caddylock unmonitor KEY'";
      case "cert-revoked" -> "the client certificate was revoked";
      case "denied" ->
          switch (reply.op) {
            case 'H' -> UNKNOWN_TOKEN;
            case 'A' -> DENIED + "; " + CHECK_PREFIX;
            default -> DENIED;
          };
      default -> "see the error codes of the protocol";
    };
  }
}
