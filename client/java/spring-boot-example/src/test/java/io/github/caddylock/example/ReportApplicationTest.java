package io.github.caddylock.example;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import io.github.caddylock.testserver.TestServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ApplicationContextInitializer;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.support.GenericApplicationContext;

@Timeout(value = 180, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class ReportApplicationTest {
  private static final String KEY = "billing/report";

  private final BlockingQueue<Long> tokens = new LinkedBlockingQueue<>();
  @AutoClose private LockClient observer;
  @AutoClose private TestServer server;

  @BeforeEach
  void startServer() throws IOException {
    server = TestServer.start();
    observer = LockClient.connect(server.address());
  }

  @Test
  void twoInstancesWriteOneReportAndElectOneLeader() throws Exception {
    long token;
    try (var first = start("5m", tokens::add);
        var second = start("5m", tokens::add)) {
      token = tokens.take();
      // A direct call takes the lock too, so both instances have certainly tried.
      first.getBean(ReportJob.class).run();
      second.getBean(ReportJob.class).run();
      while (observer.query("billing/leader").waiters() == 0) {
        LockSupport.parkNanos(Duration.ofMillis(10).toNanos());
      }
    }
    assertThat(observer.holder("billing/leader")).isEmpty();
    assertThat(tokens).isEmpty();
    assertThat(observer.query(KEY).token()).isEqualTo(token);
    assertThat(observer.query(KEY).leaseLeft()).isLessThanOrEqualTo(Duration.ofMinutes(5));
  }

  @Test
  void aFollowerFindsItsLeaderAndLaterPublishesItsOwnAddress() throws Exception {
    String url = "https://10.0.3.17:8080";
    var term = observer.acquire("billing/leader", LockOptions.defaults().withNote(url));
    try (var follower = start("5m", tokens::add)) {
      Leader leader = follower.getBean(Leader.class);
      assertThat(leader.url()).contains(url);

      term.close();
      while (observer.holder("billing/leader").isEmpty()) {
        LockSupport.parkNanos(Duration.ofMillis(10).toNanos());
      }
      assertThat(leader.url()).contains("https://10.0.3.18:8080");
    }
  }

  @Test
  void shutdownKeepsTheLockUntilTheTaskEnds() throws Exception {
    var finish = new CompletableFuture<Void>();
    var application =
        start(
            "0s",
            token -> {
              tokens.add(token);
              finish.join();
            });
    long token = tokens.take();
    Thread shutdown = new Thread(application::close);
    shutdown.start();
    while (shutdown.isAlive() && shutdown.getState() != Thread.State.TIMED_WAITING) {
      LockSupport.parkNanos(Duration.ofMillis(10).toNanos());
    }
    assertThat(observer.query(KEY).token()).isEqualTo(token);
    finish.complete(null);
    shutdown.join();
    assertThat(observer.query(KEY).isHeld()).isFalse();
  }

  @Test
  void manualShowsThisConfiguration() throws IOException {
    String source =
        Files.readString(Path.of("src/main/java/io/github/caddylock/example/LockConfig.java"));
    assertThat(Files.readString(Path.of("../../../docs/use/shedlock.md")))
        .contains(source.substring(source.indexOf("@Configuration")));
  }

  private ConfigurableApplicationContext start(String atLeast, Reports reports) {
    ApplicationContextInitializer<GenericApplicationContext> replaceReports =
        context ->
            context.registerBean(
                "testReports", Reports.class, () -> reports, bean -> bean.setPrimary(true));
    return new SpringApplicationBuilder(ReportApplication.class)
        .initializers(replaceReports)
        .run(
            "--lock.addr=" + server.address(),
            "--report.cron=* * * * * *",
            "--instance.url=https://10.0.3.18:8080",
            "--export.cron=-",
            "--report.at-least=" + atLeast,
            "--spring.main.banner-mode=off",
            "--logging.level.root=warn");
  }
}
