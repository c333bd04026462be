import { Injectable } from "@nestjs/common";
import { Cron, CronExpression } from "@nestjs/schedule";
import { ClientClosedError, LockClient } from "caddylock";
import { writeRows } from "./rows";

/** Runs a long job on one replica at a time. Closing the client aborts it, and waits for it. */
@Injectable()
export class ExportService {
  constructor(private readonly locks: LockClient) {}

  @Cron(CronExpression.EVERY_SECOND, { name: "export", waitForCompletion: true })
  async tick(): Promise<void> {
    const options = { ifAvailable: true, lease: 10_000, margin: 2000 };
    try {
      await this.locks.request("billing/export", options, async (lock) => {
        if (lock) await writeRows("export", lock.token, lock.signal);
      });
    } catch (error) {
      if (!(error instanceof ClientClosedError)) throw error;
    }
  }
}
