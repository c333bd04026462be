package io.github.caddylock.fence;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import java.lang.module.ModuleDescriptor;
import java.lang.module.ModuleFinder;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import javax.sql.DataSource;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The guard on SQLite. test/fencing tries it on PostgreSQL and MariaDB, beside other guards. */
class SqlGuardTest {
  private static final String SHA256_OF_A =
      "ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb";

  private final SqlGuard guard = new SqlGuard(Dialect.SQLITE);
  private final DataSource pool = proxy(DataSource.class, (self, method, arguments) -> lend());
  private Connection connection;
  private int borrowed;
  private boolean rollbackFails;

  @BeforeEach
  void open() throws SQLException {
    connection = DriverManager.getConnection("jdbc:sqlite::memory:");
    execute(guard.schema());
  }

  @AfterEach
  void close() throws SQLException {
    connection.close();
    assertEquals(0, borrowed);
  }

  @Test
  void onlySmallerTokensAreStale() throws SQLException {
    admit(33, 33);
    assertStale(32, 33);
    admit(Long.MAX_VALUE - 1, Long.MAX_VALUE);
    assertStale(Long.MAX_VALUE - 1, Long.MAX_VALUE);
    assertEquals(Map.of("a", Long.MAX_VALUE), rows());
  }

  @Test
  void aSharedTokenIsStaleOnlyAfterAGreaterExclusiveOne() throws SQLException {
    admit(33);
    admitShared(35, 34);
    assertStaleShared(32, 33);
    assertStale(33, 35);
    admit(36);
    assertStaleShared(35, 36);
    admitShared(38, 37);
    assertStaleShared(35, 36);
    assertEquals(
        Map.of("a", 38L, "fence:shared:" + SHA256_OF_A, 38L, "fence:exclusive:" + SHA256_OF_A, 36L),
        rows());
  }

  @Test
  void theSchemasAreTheManuals() throws Exception {
    String[] blocks =
        Files.readString(Path.of("../../../docs/reference/fencing.md")).split("```sql");
    for (Dialect dialect : Dialect.values()) {
      assertThat(new SqlGuard(dialect).schema())
          .isEqualToNormalizingWhitespace(blocks[dialect.ordinal() + 1].split(";")[0]);
    }
  }

  @Test
  void runCommitsAndRestoresAutoCommit() throws SQLException {
    for (boolean autoCommit : List.of(true, false)) {
      connection.setAutoCommit(autoCommit);
      assertEquals("result", guard.run(pool, "a", autoCommit ? 33 : 34, c -> "result"));
      assertEquals(autoCommit, connection.getAutoCommit());
    }
    connection.rollback();
    assertEquals(Map.of("a", 34L), rows());
  }

  @Test
  void failedWorkIsRolledBackWithItsToken() throws SQLException {
    Error failure = new Error("out of luck");
    assertSame(failure, assertThrows(Error.class, () -> writeAndThrow(failure)));
    assertEquals(Map.of(), rows());
    assertTrue(connection.getAutoCommit());
  }

  @Test
  void aFailedRollbackCommitsNothing() throws SQLException {
    rollbackFails = true;
    Error failure = assertThrows(Error.class, () -> writeAndThrow(new Error("out of luck")));
    assertThat(failure.getSuppressed()).hasSize(1);
    assertFalse(connection.getAutoCommit());
    connection.rollback();
    assertEquals(Map.of(), rows());
  }

  @Test
  void autoCommitIsRefused() throws SQLException {
    assertThatIllegalArgumentException()
        .isThrownBy(() -> guard.check(connection, "a", 33))
        .withMessageContaining("auto-commit");
    assertThatIllegalArgumentException().isThrownBy(() -> guard.checkShared(connection, "a", 33));
    assertEquals(Map.of(), rows());
  }

  @Test
  void aTableThatDoesNotKeepTheTokenAdmitsNobody() throws SQLException {
    execute("CREATE TABLE t (resource_name PRIMARY KEY, token REAL)");
    SqlGuard rounding = new SqlGuard(Dialect.SQLITE, "main.t");
    assertThatThrownBy(() -> rounding.run(pool, "a", (1L << 60) + 1, c -> fail()))
        .isInstanceOf(SQLException.class)
        .hasMessageContaining("after it was raised");
  }

  @Test
  void badNamesAndTokensAreRefused() throws SQLException {
    for (String resource : List.of("", "ä".repeat(128), "a\0b", "\ud800")) {
      assertThatIllegalArgumentException()
          .isThrownBy(() -> guard.run(pool, resource, 33, c -> fail()))
          .withMessageContaining("resource name");
    }
    for (long token : new long[] {0, -1}) {
      assertThatIllegalArgumentException().isThrownBy(() -> admit(token));
    }
    for (String table : List.of("", "a b", "a;", "a\n", "ä", "1a", "a.b.c", "a".repeat(64))) {
      assertThatIllegalArgumentException().isThrownBy(() -> new SqlGuard(Dialect.MYSQL, table));
    }
    assertEquals(Map.of(), rows());
  }

  @Test
  void theModuleRunsWithoutJavaSql() throws Exception {
    Path classes =
        Path.of(SqlGuard.class.getProtectionDomain().getCodeSource().getLocation().toURI());
    ModuleDescriptor module =
        ModuleFinder.of(classes).find("io.github.caddylock").get().descriptor();
    assertThat(module.requires())
        .filteredOn(required -> required.name().equals("java.sql"))
        .singleElement()
        .matches(sql -> sql.modifiers().contains(ModuleDescriptor.Requires.Modifier.STATIC));
  }

  private void admit(long... tokens) throws SQLException {
    for (long token : tokens) {
      guard.run(pool, "a", token, c -> null);
    }
  }

  private void admitShared(long... tokens) throws SQLException {
    for (long token : tokens) {
      guard.runShared(pool, "a", token, c -> null);
    }
  }

  private void assertStale(long token, long greatest) {
    var e = assertThrows(StaleTokenException.class, () -> guard.run(pool, "a", token, c -> fail()));
    assertEquals(List.of("a", token, greatest), List.of(e.resource(), e.token(), e.greatest()));
  }

  private void assertStaleShared(long token, long greatest) {
    var e = assertThrows(StaleTokenException.class, () -> admitShared(token));
    assertEquals(greatest, e.greatest());
  }

  private void writeAndThrow(Error failure) throws SQLException {
    guard.run(
        pool,
        "a",
        33,
        c -> {
          execute("INSERT INTO fencing_tokens VALUES ('written', 1)");
          throw failure;
        });
  }

  private void execute(String sql) throws SQLException {
    try (Statement statement = connection.createStatement()) {
      statement.execute(sql);
    }
  }

  private Map<String, Long> rows() throws SQLException {
    Map<String, Long> rows = new HashMap<>();
    try (Statement statement = connection.createStatement();
        ResultSet result = statement.executeQuery("SELECT * FROM fencing_tokens")) {
      while (result.next()) {
        rows.put(result.getString(1), result.getLong(2));
      }
    }
    return rows;
  }

  /** Lends the one connection, as a pool that resets nothing would. */
  private Connection lend() {
    borrowed++;
    return proxy(
        Connection.class,
        (self, method, arguments) -> {
          if (method.getName().equals("rollback") && rollbackFails) {
            throw new SQLException("the rollback failed");
          }
          return method.getName().equals("close")
              ? --borrowed
              : method.invoke(connection, arguments);
        });
  }

  private static <T> T proxy(Class<T> type, InvocationHandler handler) {
    ClassLoader loader = SqlGuardTest.class.getClassLoader();
    return type.cast(Proxy.newProxyInstance(loader, new Class<?>[] {type}, handler));
  }
}
