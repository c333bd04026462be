import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockTimeoutException;
import java.time.Duration;

/** A standard lock is entered twice, a block fails, and a scheduled job runs once. */
final class Blocks {
  public static void main(String[] args) throws Exception {
    try (LockClient locks = LockClient.fromEnvironment()) {
      var standard = locks.asLock("job");
      standard.lock();
      System.out.println("reentrant " + standard.tryLock());
      standard.unlock();
      standard.unlock();

      try (Lock lock = locks.acquire("job")) {
        locks.acquire(lock.key(), Duration.ofSeconds(30), Duration.ofMillis(100));
      } catch (LockTimeoutException expected) {
        System.out.println("timed out");
      }

      var once = LockOptions.defaults().withAtLeast(Duration.ofMinutes(5));
      for (int i = 0; i < 2; i++) {
        var granted = locks.tryAcquire("job", once);
        System.out.println(granted.isPresent() ? "ran" : "skipped");
        granted.ifPresent(Lock::close);
      }
    }
  }
}

// > reentrant true
// > timed out
// > ran
// > skipped
