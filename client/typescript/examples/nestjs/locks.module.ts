import { Module, type OnApplicationShutdown } from "@nestjs/common";
import { LockClient } from "caddylock";

/** Provides one LockClient, and closes it with the application. */
@Module({
  providers: [{ provide: LockClient, useFactory: () => LockClient.fromEnv() }],
  exports: [LockClient],
})
export class LocksModule implements OnApplicationShutdown {
  constructor(private readonly locks: LockClient) {}

  onApplicationShutdown(): Promise<void> {
    return this.locks.close();
  }
}
