package io.github.caddylock.example;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import io.github.caddylock.LockTimeoutException;
import java.time.Duration;
import org.springframework.context.event.ContextClosedEvent;
import org.springframework.context.event.EventListener;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.stereotype.Component;

/** Runs a long job on one instance at a time, under a lock that renews itself. */
@Component
class ExportJob {
  private static final LockOptions OPTIONS =
      LockOptions.defaults()
          .withLease(Duration.ofSeconds(10))
          .withMargin(Duration.ofSeconds(2))
          .withoutWait();

  private final LockClient locks;
  private final Rows rows;
  private volatile boolean closing;

  ExportJob(LockClient locks, Rows rows) {
    this.locks = locks;
    this.rows = rows;
  }

  @Scheduled(cron = "${export.cron:* * * * * *}")
  boolean run() throws InterruptedException {
    try {
      return locks.withLock("billing/export", OPTIONS, this::export);
    } catch (LockTimeoutException anotherInstanceExports) {
      return false;
    }
  }

  /** Ends the job early, because Spring waits for it for 30 seconds before it closes the client. */
  @EventListener(ContextClosedEvent.class)
  void stop() {
    closing = true;
  }

  private boolean export(Lock lock) {
    rows.write("export", lock.token(), () -> lock.isHeld() && !closing);
    lock.close(); // The work has ended, so hand over at once, even after an interrupt.
    return true;
  }
}
