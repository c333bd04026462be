/** The client of the caddylock lock server. Start with {@link io.github.caddylock.LockClient}. */
module io.github.caddylock {
  exports io.github.caddylock;
  exports io.github.caddylock.election;
  exports io.github.caddylock.testing;
}
