/** The client of the caddylock lock server. Start with {@link io.github.caddylock.LockClient}. */
module io.github.caddylock {
  // Static, so that only the users of the package fence need it at run time.
  requires static transitive java.sql;

  exports io.github.caddylock;
  exports io.github.caddylock.election;
  exports io.github.caddylock.fence;
  exports io.github.caddylock.testing;
}
