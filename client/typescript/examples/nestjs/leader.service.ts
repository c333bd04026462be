import {
  Injectable,
  Logger,
  type OnApplicationBootstrap,
  type OnModuleDestroy,
} from "@nestjs/common";
import { LockClient } from "caddylock";
import { Election, type Term } from "caddylock/election";
import { writeRows } from "./rows";

@Injectable()
export class LeaderService implements OnApplicationBootstrap, OnModuleDestroy {
  readonly election: Election;

  constructor(locks: LockClient) {
    this.election = new Election(locks, "billing/leader", {
      onError: (error) => Logger.error(error),
    });
  }

  onApplicationBootstrap(): void {
    this.election.start((term) => this.lead(term));
  }

  onModuleDestroy(): Promise<void> {
    return this.election.stop();
  }

  async lead(term: Term): Promise<void> {
    while (term.held) await writeRows("leader", term.token, term.signal);
  }
}
