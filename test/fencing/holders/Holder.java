import static java.nio.charset.StandardCharsets.UTF_8;

import io.github.caddylock.fence.Dialect;
import io.github.caddylock.fence.SqlGuard;
import io.github.caddylock.fence.StaleTokenException;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Scanner;
import javax.sql.DataSource;
import org.postgresql.ds.PGSimpleDataSource;

/** The holder in Java: Holder DIALECT URL. ../doc.go has its commands. */
record Holder(SqlGuard guard, String url, Connection connection, Scanner commands) {
  public static void main(String[] args) throws SQLException {
    SqlGuard guard = new SqlGuard(Dialect.valueOf(args[0]));
    try (Connection connection = DriverManager.getConnection(args[1])) {
      connection.setAutoCommit(false);
      Holder holder = new Holder(guard, args[1], connection, new Scanner(System.in, UTF_8));
      while (holder.commands.hasNextLine()) {
        String[] fields = holder.commands.nextLine().split("\t");
        System.out.println(holder.answer(fields[0], fields[1], Long.parseLong(fields[2])));
      }
    }
  }

  private String answer(String command, String name, long token) throws SQLException {
    try {
      if (command.equals("ship")) {
        new Orders().ship(postgres(), name, token);
      } else if (command.equals("ignore-error")) {
        return ignoreAnError(name, token);
      } else {
        write(command, name, token);
      }
      return "done";
    } catch (StaleTokenException e) {
      connection.rollback();
      return "stale " + e.greatest();
    }
  }

  private DataSource postgres() {
    PGSimpleDataSource database = new PGSimpleDataSource();
    database.setUrl(url);
    return database;
  }

  private String ignoreAnError(String resource, long token) {
    try {
      return guard.run(postgres(), resource, token, transaction -> {
        try (Statement statement = transaction.createStatement()) {
          statement.execute("SELECT 1 / 0");
        } catch (SQLException ignored) {
          // PostgreSQL has aborted the transaction.
        }
        return "done";
      });
    } catch (SQLException e) {
      return "rolled back";
    }
  }

  private void write(String kind, String resource, long token) throws SQLException {
    if (kind.equals("shared")) {
      guard.checkShared(connection, resource, token);
    } else {
      guard.check(connection, resource, token);
    }
    System.out.println("admitted");
    commands.nextLine();
    try (Statement statement = connection.createStatement()) {
      statement.execute("INSERT INTO writes (kind, token) VALUES ('" + kind + "', " + token + ")");
    }
    connection.commit();
  }

  private static final class Orders {
    final SqlGuard guard = new SqlGuard(Dialect.POSTGRES);

    int ship(DataSource database, String order, long token) throws SQLException {
      String sql = "UPDATE orders SET status = 'shipped' WHERE id = ?";
      return guard.run(database, "orders/" + order, token, connection -> {
        try (PreparedStatement update = connection.prepareStatement(sql)) {
          update.setString(1, order);
          return update.executeUpdate();
        }
      });
    }
  }
}
