package io.github.caddylock.shedlock;

import static io.github.caddylock.shedlock.CaddylockLockProvider.DEFAULT_KEY_PREFIX;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import io.github.caddylock.KeyStatus;
import io.github.caddylock.LockClient;
import io.github.caddylock.testserver.TestServer;
import java.time.Duration;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.test.support.AbstractExtensibleLockProviderIntegrationTest;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;

/** Runs ShedLock's own tests for providers against a real server. */
class PublishedContractTest extends AbstractExtensibleLockProviderIntegrationTest {
  /**
   * Some tests sleep for just the length of a lease shorter than this. The client renews a grant
   * that took over a tenth of its lease to arrive, so such a lease can end a little later.
   */
  private static final Duration TINY_LEASE = Duration.ofMillis(200);

  @AutoClose private static LockClient client;
  @AutoClose private static TestServer server;

  @BeforeAll
  static void connect() throws Exception {
    server = TestServer.start();
    client =
        LockClient.builder()
            .addresses(server.address())
            .unavailableAfter(Duration.ofMinutes(1))
            .build();
    client.acquire("warm-up").release();
  }

  @Override
  protected ExtensibleLockProvider getLockProvider() {
    return new CaddylockLockProvider(client);
  }

  @Override
  protected void assertLocked(String name) {
    assertThat(settled(name).isHeld()).isTrue();
  }

  @Override
  protected void assertUnlocked(String name) {
    assertThat(settled(name).isHeld()).isFalse();
  }

  @Override
  protected void sleepFor(Duration time) {
    super.sleepFor(time);
    settled(LOCK_NAME1);
  }

  /** Returns the state of a lock once any tiny lease has expired. */
  private static KeyStatus settled(String name) {
    KeyStatus status;
    do {
      status = assertDoesNotThrow(() -> client.query(DEFAULT_KEY_PREFIX + name));
    } while (status.isHeld() && status.leaseLeft().compareTo(TINY_LEASE) < 0);
    return status;
  }
}
