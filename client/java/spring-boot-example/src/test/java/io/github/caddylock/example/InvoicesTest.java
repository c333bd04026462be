package io.github.caddylock.example;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.caddylock.LockLostException;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockTimeoutException;
import io.github.caddylock.LockUnavailableException;
import io.github.caddylock.testing.FakeLockServer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class InvoicesTest {
  private static final List<String> CUSTOMERS = List.of("ada", "bob");

  // Each test gets a new fake, whose clients ignore the LOCK_* variables.
  @AutoClose private final FakeLockServer server = new FakeLockServer();
  private final Invoices invoices = new Invoices(server::client);
  private final List<String> sent = new ArrayList<>();

  @BeforeEach
  void letWaitsEndInRealTime() {
    server.listen();
  }

  @RepeatedTest(2) // The at-least time of one test does not block the next.
  void sendsAllInvoices() throws Exception {
    invoices.send(CUSTOMERS, sent::add);
    assertEquals(CUSTOMERS, sent);
  }

  @Test
  void sendsNothingWhileAnotherHoldsTheKey() throws Exception {
    server.client("operator").acquire(Invoices.KEY, LockOptions.defaults().withNote("freeze"));

    var timeout =
        assertThrows(LockTimeoutException.class, () -> invoices.send(CUSTOMERS, sent::add));
    assertEquals("freeze", timeout.note());
    assertEquals(List.of(), sent);
  }

  @Test
  void stopsWhenTheLockIsLost() {
    Consumer<String> mailAndLose =
        customer -> {
          sent.add(customer);
          server.forceRelease(Invoices.KEY);
          server.advance(Duration.ofSeconds(10)); // The next renewal reveals the loss.
        };

    assertThrows(LockLostException.class, () -> invoices.send(CUSTOMERS, mailAndLose));
    assertEquals(List.of("ada"), sent);
  }

  @Test
  void sendsNothingWhileTheServerIsDown() {
    server.setReachable(false);

    assertThrows(LockUnavailableException.class, () -> invoices.send(CUSTOMERS, sent::add));
    assertEquals(List.of(), sent);
  }
}
