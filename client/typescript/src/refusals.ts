/** Explains the error codes of the server. */
export const REFUSALS = new Map([
  ["bad-lease", "the lease exceeds the max_lease of the server or of this client's quota"],
  ["bad-limit", "the limit of holders is not the one that the access rules fix for the key"],
  ["bad-key", "the key is longer than the server's max_key_bytes"],
  ["too-many-keys", "the key limit of this client or of the server is reached"],
  ["too-many-waiters", "the waiter limit of the key, of this client or of the server is reached"],
  ["too-many-conns", "the connection limit of this client is reached"],
  ["too-many-jobs", "the job limit of this client is reached; run 'caddylock unmonitor KEY'"],
  ["denied", "its access rules do not allow it, or the access token has expired or was removed"],
  ["cert-revoked", "the client certificate was revoked"],
]);

/** Follows the explanation of a denial if the client lacks the token of the enclosing run. */
export const TOKEN_WITHHELD =
  "; the enclosing 'caddylock run' withheld its access token: use --pass-secrets there, " +
  "or set LOCK_ACCESS_TOKEN_FILE in place of its --access-token-file";
