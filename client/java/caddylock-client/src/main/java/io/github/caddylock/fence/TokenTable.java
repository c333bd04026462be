package io.github.caddylock.fence;

import io.github.caddylock.internal.config.Sha256;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;

/** The statements and rows of a token table. Every language must use the same ones. */
record TokenTable(Dialect dialect, String name) {
  /** Raising a row to this token locks and reads the row without changing it. */
  static final long LOWEST_TOKEN = 1;

  private static final String SCHEMA =
      """
      CREATE TABLE IF NOT EXISTS %s (
          resource_name VARCHAR(255) NOT NULL PRIMARY KEY,
          token BIGINT NOT NULL
      )\
      """;
  private static final String UPSERT =
      """
      INSERT INTO %s AS kept (resource_name, token) VALUES (?, ?)
      ON CONFLICT (resource_name) DO UPDATE
      SET token = CASE WHEN kept.token < excluded.token THEN excluded.token ELSE kept.token END
      RETURNING token\
      """;

  // Text columns would ignore case and trailing spaces. Only InnoDB has transactions.
  private static final String MYSQL_SCHEMA =
      """
      CREATE TABLE IF NOT EXISTS %s (
          resource_name VARBINARY(255) NOT NULL PRIMARY KEY,
          token BIGINT NOT NULL
      ) ENGINE=InnoDB\
      """;
  private static final String MYSQL_UPSERT =
      """
      INSERT INTO %s (resource_name, token) VALUES (?, ?)
      ON DUPLICATE KEY UPDATE token = GREATEST(token, ?)\
      """;

  // The upsert's row count cannot replace this, because an unchanged row counts as 0 or 1 depending
  // on a connection flag. Without FOR UPDATE, it could read an older version of the row.
  private static final String MYSQL_SELECT =
      "SELECT token FROM %s WHERE resource_name = ? FOR UPDATE";

  String schema() {
    return (dialect == Dialect.MYSQL ? MYSQL_SCHEMA : SCHEMA).formatted(name);
  }

  /** Locks a row, raises its token to at least the given one, and returns the result. */
  long raise(Connection connection, String row, long token) throws SQLException {
    boolean mysql = dialect == Dialect.MYSQL;
    try (PreparedStatement upsert = prepare(connection, mysql ? MYSQL_UPSERT : UPSERT)) {
      upsert.setString(1, row);
      upsert.setLong(2, token);
      if (!mysql) {
        return queryToken(upsert, row, token);
      }
      upsert.setLong(3, token);
      upsert.executeUpdate();
    }
    try (PreparedStatement select = prepare(connection, MYSQL_SELECT)) {
      select.setString(1, row);
      return queryToken(select, row, token);
    }
  }

  /**
   * Records a shared token, and returns the greatest exclusive one.
   *
   * <p>The resource's own row has the greatest token of either kind, and its lock guards the other
   * two. The shared row repeats the last token that a shared check put there. If the two differ, an
   * exclusive check came later, and its token is saved before it is overwritten.
   */
  long raiseShared(Connection connection, String resource, long token) throws SQLException {
    String digest = Sha256.hex(resource);
    String sharedRow = "fence:shared:" + digest;
    long greatest = raise(connection, resource, LOWEST_TOKEN);
    boolean isShared = raise(connection, sharedRow, LOWEST_TOKEN) == greatest;
    long exclusive =
        raise(connection, "fence:exclusive:" + digest, isShared ? LOWEST_TOKEN : greatest);
    if (token > greatest) {
      raise(connection, resource, token);
      raise(connection, sharedRow, token);
    }
    return exclusive;
  }

  private PreparedStatement prepare(Connection connection, String sql) throws SQLException {
    return connection.prepareStatement(sql.formatted(name));
  }

  private long queryToken(PreparedStatement query, String row, long token) throws SQLException {
    try (ResultSet result = query.executeQuery()) {
      long stored = result.next() ? result.getLong(1) : 0;
      if (stored < token) {
        throw new SQLException(
            "the row of \"" + row + "\" has " + stored + " after it was raised to " + token);
      }
      return stored;
    }
  }
}
