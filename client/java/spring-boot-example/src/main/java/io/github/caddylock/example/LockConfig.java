package io.github.caddylock.example;

import io.github.caddylock.LockClient;
import io.github.caddylock.shedlock.CaddylockLockProvider;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.scheduling.annotation.EnableScheduling;

@Configuration
@EnableScheduling
@EnableSchedulerLock(defaultLockAtMostFor = "10m")
class LockConfig {
  @Bean
  LockClient lockClient(@Value("${lock.addr}") String addresses) {
    return LockClient.builder().environment(System.getenv()).addresses(addresses).build();
  }

  @Bean
  LockProvider lockProvider(LockClient locks) {
    return new CaddylockLockProvider(locks, "billing/");
  }
}
