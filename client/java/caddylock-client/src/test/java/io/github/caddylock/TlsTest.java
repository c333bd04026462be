package io.github.caddylock;

import static java.time.Duration.ofMinutes;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.caddylock.internal.config.Tls;
import io.github.caddylock.testserver.TestServer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class TlsTest {
  @TempDir Path directory;

  @Test
  void aBurstOfManyRecordsArrivesWhole() throws Exception {
    try (TestServer server = TestServer.start("-tls", directory.toString(), "-client-auth");
        LockClient locks =
            builder(server)
                .tlsCertificate(directory.resolve("client.pem"), directory.resolve("client.key"))
                .build()) {
      List<CompletableFuture<Lock>> burst =
          IntStream.range(0, 500)
              .mapToObj(i -> locks.acquireAsync("k".repeat(200) + i, LockOptions.defaults()))
              .toList();
      assertThat(burst.stream().map(future -> future.join().token())).doesNotHaveDuplicates();
    }
  }

  @Test
  void theServersNameIsVerifiedEvenWithTheCallersContext() throws Exception {
    try (TestServer server = TestServer.start("-tls", directory.toString());
        LockClient locks =
            builder(server)
                .tls(Tls.load(directory.resolve("ca.pem"), null, null, warning -> {}))
                .tlsServerName("other.test")
                .unavailableAfter(Duration.ZERO)
                .build()) {
      assertThatThrownBy(() -> locks.query("k"))
          .isInstanceOf(LockUnavailableException.class)
          .hasMessageContainingAll("certificate", "other.test");
    }
  }

  private LockClientBuilder builder(TestServer server) {
    return LockClient.builder()
        .addresses(server.address())
        .tlsCa(directory.resolve("ca.pem"))
        .dialTimeout(ofMinutes(1));
  }
}
