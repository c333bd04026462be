package io.github.caddylock.example;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;

/** However many instances run, one writes each report, one exports, and one leads. */
@SpringBootApplication
public class ReportApplication {
  /** Starts an instance. {@code LOCK_ADDR} names the lock servers. */
  public static void main(String[] args) {
    SpringApplication.run(ReportApplication.class, args);
  }

  @Bean
  Reports reports() {
    return token -> System.out.println("writing the report with token " + token);
  }
}
