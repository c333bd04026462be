package io.github.caddylock.internal.core;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockTimeoutException;
import io.github.caddylock.testing.FakeLockServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Test;

/** The scheduled job of docs/use/java-client.md. */
class JobRecipeTest extends ScriptedFixture {
  private int sent;
  private boolean broken;

  private void runJob(LockClient locks) throws IOException, InterruptedException {
    LockOptions once =
        LockOptions.defaults()
            .withoutWait()
            .withAtLeast(Duration.ofMinutes(5))
            .withMonitor(Duration.ofHours(26));
    try {
      locks.withLock(
          "billing/digest",
          once,
          lock -> {
            sendDigest(lock.token());
            return null;
          });
    } catch (LockTimeoutException skipped) {
      // Another machine runs the job, or has just run it.
    }
  }

  private void sendDigest(long token) throws IOException {
    if (broken) {
      throw new IOException("no mail server");
    }
    sent++;
  }

  @Test
  void theSecondMachineSkipsTheJob() throws Exception {
    try (FakeLockServer server = new FakeLockServer()) {
      runJob(server.client("a"));
      runJob(server.client("b"));
    }
    assertThat(sent).isEqualTo(1);
  }

  @Test
  void anExceptionReachesTheCallerAndTheServer() {
    network.server =
        request -> {
          String reply = request.startsWith("Q") ? "Q# 0 0 0" : request.charAt(0) + "# 7";
          return reply + " billing/digest";
        };
    broken = true;
    assertThrows(IOException.class, () -> runJob(locks));
    assertThat(network.requests)
        .contains("Q+monitor=93600 billing/digest", "K+final+outcome=failed 7 300 billing/digest");
  }

  @Test
  void manualShowsThisRecipe() throws IOException {
    String page = Files.readString(Path.of("../../../docs/use/java-client.md"));
    Path source = Path.of("src/test/java/io/github/caddylock/internal/core/JobRecipeTest.java");
    assertThat(Files.readString(source))
        .contains(page.split("```java\n")[2].split("```")[0].indent(4));
  }
}
