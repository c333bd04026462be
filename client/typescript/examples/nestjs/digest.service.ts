import { Injectable, Logger } from "@nestjs/common";
import { Cron, CronExpression } from "@nestjs/schedule";
import { type Lock, LockClient } from "caddylock";

/** Sends one digest a minute, however many replicas run. */
@Injectable()
export class DigestService {
  constructor(private readonly locks: LockClient) {}

  @Cron(CronExpression.EVERY_MINUTE, { name: "digest", waitForCompletion: true })
  async tick(): Promise<void> {
    const options = { ifAvailable: true, atLeast: 50_000 };
    await this.locks.request("billing/digest", options, async (lock) => {
      if (lock) await this.send(lock);
    });
  }

  async send(lock: Lock): Promise<void> {
    Logger.log(`sending the digest with token ${lock.token}`, DigestService.name);
  }
}
