package io.github.caddylock.example;

import io.github.caddylock.shedlock.CaddylockLockProvider;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.stereotype.Component;

@Component
class ReportJob {
  private final Reports reports;

  ReportJob(Reports reports) {
    this.reports = reports;
  }

  @Scheduled(cron = "${report.cron:*/10 * * * * *}")
  @SchedulerLock(name = "report", lockAtLeastFor = "${report.at-least:5s}")
  void run() {
    reports.write(CaddylockLockProvider.token("report"));
  }
}
