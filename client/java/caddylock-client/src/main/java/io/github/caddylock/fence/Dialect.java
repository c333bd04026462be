package io.github.caddylock.fence;

/** The kind of database, which selects the statements of a {@link SqlGuard}. */
public enum Dialect {
  /** PostgreSQL 9.5 or later. */
  POSTGRES,
  /** MySQL or MariaDB, with InnoDB. */
  MYSQL,
  /**
   * SQLite 3.35 or later. A transaction that reads before its check fails as busy if another has
   * written in between, unless it began as IMMEDIATE.
   */
  SQLITE
}
