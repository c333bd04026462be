package io.github.caddylock.example;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;

/**
 * However many instances run, one writes each report, one exports, and one leads. To try it, start
 * a lock server, and run this in two terminals in the clone:
 *
 * <pre>
 * LOCK_ADDR=127.0.0.1:7301 mvn -f client/java/spring-boot-example spring-boot:run
 * </pre>
 */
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
