package io.github.caddylock.example;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import io.github.caddylock.testing.FakeLockServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;

/** The recipe of docs/use/testing.md. The fake and its client outlive each test, as beans do. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Timeout(60)
class SharedFakeTest {
  @AutoClose private final FakeLockServer server = new FakeLockServer();
  private final LockClient locks = server.client();

  @AfterEach
  void resetTheFake() {
    server.setReachable(true);
    server.forceRelease("billing/invoices");
  }

  @RepeatedTest(2)
  void anAtLeastTimeAndAnOutageEndWithTheirTest() throws InterruptedException {
    LockOptions once = LockOptions.defaults().withoutWait().withAtLeast(Duration.ofDays(2));
    locks.acquire(Invoices.KEY, once).close();
    assertThat(locks.holder(Invoices.KEY)).isPresent();
    server.setReachable(false);
  }

  @Test
  void manualShowsThisRecipe() throws IOException {
    String page = Files.readString(Path.of("../../../docs/use/testing.md"));
    Path source = Path.of("src/test/java/io/github/caddylock/example/SharedFakeTest.java");
    assertThat(Files.readString(source))
        .contains(page.split("```java\n")[1].split("```")[0].indent(2));
  }
}
