import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import io.github.caddylock.election.Election;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;

/** A leader is stopped, and its successor takes over. */
final class Leader {
  public static void main(String[] args) throws Exception {
    try (LockClient locks = LockClient.fromEnvironment()) {
      var leading = new CountDownLatch(1);
      var election = Election.of(locks, "leader");
      election.start(
          term -> {
            leading.countDown();
            try {
              Thread.sleep(60_000);
            } catch (InterruptedException expected) {
              System.out.println("stepping down");
            }
          });
      leading.await();
      election.stop();
      locks.acquire("leader", LockOptions.defaults().withWait(Duration.ofSeconds(3))).close();
      System.out.println("taken over");
    }
  }
}

// > stepping down
// > taken over
