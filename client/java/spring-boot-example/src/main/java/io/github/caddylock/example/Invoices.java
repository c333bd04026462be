package io.github.caddylock.example;

import io.github.caddylock.Lock;
import io.github.caddylock.LockClient;
import io.github.caddylock.LockOptions;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** A job without Spring that makes its own client. InvoicesTest shows how to test it. */
class Invoices {
  static final String KEY = "billing/invoices";

  private static final LockOptions ONCE =
      LockOptions.defaults().withWait(Duration.ofMillis(200)).withAtLeast(Duration.ofMinutes(5));

  private final Supplier<LockClient> connect;

  Invoices() {
    this(LockClient::fromEnvironment);
  }

  /** A Java test cannot set environment variables, so it passes its own source of clients. */
  Invoices(Supplier<LockClient> connect) {
    this.connect = connect;
  }

  void send(List<String> customers, Consumer<String> mail) throws InterruptedException {
    try (LockClient locks = connect.get();
        Lock lock = locks.acquire(KEY, ONCE)) {
      for (String customer : customers) {
        lock.check();
        mail.accept(customer);
      }
    }
  }
}
