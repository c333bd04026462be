package io.github.caddylock.fence;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.regex.Pattern;
import javax.sql.DataSource;

/**
 * Keeps the greatest fencing token of each resource in a table, and rejects smaller ones in the
 * transaction of the write. Threads may share a guard.
 *
 * <p>The guards for Go and Python use the same table, the same rows and the same rules. Holders in
 * several languages can protect one resource. A resource name has 1 to 255 bytes in UTF-8, and no
 * NUL.
 */
public final class SqlGuard {
  private static final int MAX_RESOURCE_BYTES = 255;
  private static final Pattern TABLE_NAME =
      Pattern.compile("[A-Za-z_]\\w{0,62}(\\.[A-Za-z_]\\w{0,62})?");

  /**
   * The work of a guarded transaction.
   *
   * @param <T> the result
   */
  @FunctionalInterface
  public interface Work<T> {
    /** Does all its reads and writes through the connection, and does not commit. */
    T run(Connection connection) throws SQLException;
  }

  private interface Check {
    void run(Connection connection) throws SQLException;
  }

  private final TokenTable table;

  /** Creates a guard with the table {@code fencing_tokens}. */
  public SqlGuard(Dialect dialect) {
    this(dialect, "fencing_tokens");
  }

  /**
   * Creates a guard with another table, which may be written as schema.table. Each part has at most
   * 63 letters, digits and underscores.
   */
  public SqlGuard(Dialect dialect, String table) {
    if (!TABLE_NAME.matcher(requireNonNull(table, "table")).matches()) {
      throw new IllegalArgumentException(
          "invalid table name \"" + table + "\"; use letters, digits and underscores");
    }
    this.table = new TokenTable(requireNonNull(dialect, "dialect"), table);
  }

  /** Returns the statement that creates the table, unless it exists. */
  public String schema() {
    return table.schema();
  }

  /**
   * Admits the connection's transaction to a resource. Other transactions for the resource wait at
   * their checks until this one ends. Call it first in the transaction, because data read earlier
   * may be stale when it returns. Roll back after any exception.
   *
   * @throws StaleTokenException if a greater token has been committed
   * @throws SQLException if the database fails. That says nothing about the token, so the
   *     transaction may be tried again.
   * @throws IllegalArgumentException if the connection is in auto-commit mode
   */
  public void check(Connection connection, String resource, long token) throws SQLException {
    validate(connection, resource, token);
    compare(resource, token, table.raise(connection, resource, token));
  }

  /**
   * Is {@link #check} for the token of a lock that is shared or has a limit above 1. Only a greater
   * exclusive token makes it stale. Commit even after only reading, because a rollback forgets the
   * token. The holder of an exclusive lock must use {@code check}, even to read.
   */
  public void checkShared(Connection connection, String resource, long token) throws SQLException {
    validate(connection, resource, token);
    compare(resource, token, table.raiseShared(connection, resource, token));
  }

  /**
   * Takes a connection, calls {@link #check}, runs the work and commits. It rolls back if the check
   * or the work throws, and throws if the work has caught an error that aborted the transaction. As
   * with any transaction, a commit that throws may have succeeded.
   */
  public <T> T run(DataSource database, String resource, long token, Work<T> work)
      throws SQLException {
    return transact(database, connection -> check(connection, resource, token), work);
  }

  /** Is {@link #run} with {@link #checkShared} as its check. */
  public <T> T runShared(DataSource database, String resource, long token, Work<T> work)
      throws SQLException {
    return transact(database, connection -> checkShared(connection, resource, token), work);
  }

  // Some pools do not reset auto-commit. Turning it on commits, so a failed rollback leaves it off.
  private static <T> T transact(DataSource database, Check check, Work<T> work)
      throws SQLException {
    try (Connection connection = database.getConnection()) {
      boolean autoCommit = connection.getAutoCommit();
      connection.setAutoCommit(false);
      try {
        check.run(connection);
        T result = work.run(connection);

        // The work may have caught an error that ended the transaction. PostgreSQL would then take
        // the commit for a rollback, and MySQL would commit the later writes without a check.
        check.run(connection);
        connection.commit();
        connection.setAutoCommit(autoCommit);
        return result;
      } catch (Throwable failure) {
        rollBack(connection, autoCommit, failure);
        throw failure;
      }
    }
  }

  private static void rollBack(Connection connection, boolean autoCommit, Throwable failure) {
    try {
      connection.rollback();
      connection.setAutoCommit(autoCommit);
    } catch (SQLException e) {
      failure.addSuppressed(e);
    }
  }

  private static void compare(String resource, long token, long greatest) {
    if (greatest > token) {
      throw new StaleTokenException(resource, token, greatest);
    }
  }

  private static void validate(Connection connection, String resource, long token)
      throws SQLException {
    validateResource(requireNonNull(resource, "resource"));
    if (token < TokenTable.LOWEST_TOKEN) {
      throw new IllegalArgumentException("a fencing token must be positive, not " + token);
    }
    if (requireNonNull(connection, "connection").getAutoCommit()) {
      throw new IllegalArgumentException(
          "a fencing check needs a transaction, but the connection is in auto-commit mode");
    }
  }

  private static void validateResource(String resource) {
    if (resource.indexOf(0) >= 0 || !UTF_8.newEncoder().canEncode(resource)) {
      throw new IllegalArgumentException("the resource name contains a NUL or a lone surrogate");
    }
    int size = resource.getBytes(UTF_8).length;
    if (size == 0 || size > MAX_RESOURCE_BYTES) {
      throw new IllegalArgumentException(
          "a resource name must have 1 to " + MAX_RESOURCE_BYTES + " bytes, not " + size);
    }
  }
}
