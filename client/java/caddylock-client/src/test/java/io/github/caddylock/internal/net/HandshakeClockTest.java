package io.github.caddylock.internal.net;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import io.github.caddylock.internal.config.Reloading;
import io.github.caddylock.internal.config.Settings;
import io.github.caddylock.internal.config.Tls;
import io.github.caddylock.internal.net.HandshakeClock.Phase;
import io.github.caddylock.testserver.TestServer;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicLong;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.X509TrustManager;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class HandshakeClockTest {
  private final AtomicLong now = new AtomicLong();
  private final HandshakeClock clock = new HandshakeClock(now::get);

  @Test
  void computingCountsUntilTheServerIsSilentForASecond() {
    assertThat(ownMillisAfter(Phase.NO_HANDSHAKE, 500)).isZero();
    assertThat(ownMillisAfter(Phase.COMPUTING, 3000)).isEqualTo(3000);
    assertThat(ownMillisAfter(Phase.AWAITING_SERVER, 999)).isEqualTo(3000);
    assertThat(ownMillisAfter(Phase.COMPUTING, 4000)).isEqualTo(7000);
    assertThat(ownMillisAfter(Phase.AWAITING_SERVER, 1000)).isZero();
  }

  @Test
  void aBlockedHandshakeCountsForAtMostThirtySeconds() {
    assertThat(ownMillisAfter(Phase.COMPUTING, 60_000)).isEqualTo(30_000);
  }

  @Test
  void verifyingARealServerIsOwnTime(@TempDir Path directory) throws Exception {
    try (TestServer server = TestServer.start("-tls", directory.toString())) {
      Dialer dialer = dialer(server.address());
      dialer.dial();
      dialer.close();
      now.addAndGet(SECONDS.toNanos(2));
      assertThat(new SocketTransport(null, dialer, null).ownTime()).isEqualTo(SECONDS.toNanos(8));
    }
  }

  @Test
  void waitingForAFrozenServerIsNotOwnTime() throws Exception {
    try (ServerSocket frozen = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
      Dialer dialer = dialer("127.0.0.1:" + frozen.getLocalPort());
      new Thread(new FutureTask<>(dialer::dial)).start();
      try (Socket accepted = frozen.accept()) {
        assertThat(accepted.getInputStream().read()).isNotNegative();
        // The dialling thread may not have begun to read. The test times out if this never ends.
        do {
          Thread.sleep(1);
          now.addAndGet(SECONDS.toNanos(1));
        } while (dialer.ownTime() > 0);
      } finally {
        dialer.close();
      }
    }
  }

  private long ownMillisAfter(Phase phase, long millis) {
    clock.enter(phase);
    now.addAndGet(MILLISECONDS.toNanos(millis));
    return clock.ownTime() / MILLISECONDS.toNanos(1);
  }

  private Dialer dialer(String address) throws GeneralSecurityException {
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(null, new TrustManager[] {new SlowTrust()}, null);
    long time = SECONDS.toNanos(60);
    Settings settings =
        new Settings(List.of(address), null, Reloading.fixed(""), time, time, time, time, null);
    return new Dialer(address, settings, new Tls(Reloading.fixed(context), null), clock);
  }

  /** Accepts any server after 8 seconds of virtual time. */
  private final class SlowTrust implements X509TrustManager {
    @Override
    public void checkServerTrusted(X509Certificate[] chain, String authType) {
      now.addAndGet(SECONDS.toNanos(8));
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String authType) {}

    @Override
    public X509Certificate[] getAcceptedIssuers() {
      return new X509Certificate[0];
    }
  }
}
