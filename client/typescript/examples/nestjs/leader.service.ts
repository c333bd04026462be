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
      note: process.env.ADVERTISE_URL, // such as https://10.0.3.17:8080
      onError: (error) => Logger.error(error),
    });
  }

  onApplicationBootstrap(): void {
    this.election.start((term) => this.lead(term));
  }

  onModuleDestroy(): Promise<void> {
    return this.election.stop();
  }

  /** Returns the address to which a follower forwards work, or null if none is known. */
  async leaderUrl(): Promise<string | null> {
    const leader = await this.election.leader();
    return leader?.note ?? null;
  }

  async lead(term: Term): Promise<void> {
    while (term.held) await writeRows("leader", term.token, term.signal);
  }
}
