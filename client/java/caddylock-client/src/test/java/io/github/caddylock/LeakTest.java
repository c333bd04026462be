package io.github.caddylock;

import static io.github.caddylock.Eventually.assertCollected;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.sun.management.UnixOperatingSystemMXBean;
import io.github.caddylock.internal.Client;
import io.github.caddylock.testing.FakeLockServer;
import java.lang.management.ManagementFactory;
import java.lang.management.OperatingSystemMXBean;
import java.lang.ref.Reference;
import java.lang.ref.WeakReference;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A program that runs for months must not collect what has ended. */
@Timeout(120)
class LeakTest {
  @AutoClose private final FakeLockServer server = new FakeLockServer();

  @Test
  void anOpenClientForgetsTheLockOfABlockThatHasEnded() throws InterruptedException {
    assertCollected(server.client().withLock("k", LockOptions.defaults(), WeakReference::new));
  }

  @Test
  void theJvmForgetsAClosedClient() {
    TestLogger logger = new TestLogger(message -> {});
    Reference<TestLogger> partOfClient = new WeakReference<>(logger);
    LockClient.builder().addresses(server.listen()).logger(logger).build().close();
    logger = null;
    assertCollected(partOfClient);
  }

  @Test
  void buildsThatFailLeaveNoFileOpen() {
    OperatingSystemMXBean system = ManagementFactory.getOperatingSystemMXBean();
    assumeTrue(system instanceof UnixOperatingSystemMXBean, "only Unix counts open files");
    LongSupplier openFiles = ((UnixOperatingSystemMXBean) system)::getOpenFileDescriptorCount;
    long before = openFiles.getAsLong();
    for (int i = 0; i < 100; i++) {
      assertThrows(NullPointerException.class, () -> Client.open(null, null, null, false));
    }
    assertThat(openFiles.getAsLong()).isLessThan(before + 100);
  }
}
