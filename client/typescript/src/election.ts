/**
 * Leader election. The leader holds an exclusive lock, and the other candidates wait for it. A
 * {@link Spread} gives each of many keys one worker, and each replica an even share of them.
 *
 * @packageDocumentation
 */

import {
  Campaigns,
  type ElectionOptions,
  type Failure,
  serveTerm,
  type Term,
} from "./campaign/campaigns.js";
import type { LockClient } from "./client.js";
import { ClientClosedError } from "./errors.js";
import { checkFunction, checkKey } from "./input/values.js";
import { quote } from "./text.js";
import type { CallOptions, Holder } from "./types.js";

export type { ElectionOptions, SpreadOptions, Term } from "./campaign/campaigns.js";
export type { SpreadTerm } from "./campaign/replica.js";
export { Spread } from "./campaign/spread.js";

type Lead = (term: Term) => unknown;

/** The election for one key. Each call of {@link run} or {@link start} is a separate candidate. */
export class Election {
  readonly #campaigns: Campaigns;
  readonly #key: string;

  /**
   * Creates the election, without contacting a server.
   *
   * @throws TypeError or RangeError if the key or an option is invalid.
   */
  constructor(locks: LockClient, key: string, options: ElectionOptions = {}) {
    this.#campaigns = new Campaigns(locks, options);
    this.#key = checkKey(key);
  }

  /**
   * Campaigns, and calls `lead` during each term. It must end when the term's signal aborts.
   *
   * After a loss, an outage or another error that can pass, `run` pauses and campaigns again. It
   * resigns and ends after {@link stop}, or if `lead` returns or throws during its term. It rejects
   * with `ClientClosedError`, and with `LockRefusedError` for the key, the lease or the credentials.
   * If nothing awaits the result, use {@link start}.
   */
  async run(lead: (term: Term) => unknown): Promise<void> {
    checkFunction("the argument of run", lead);
    await this.#campaigns.track(this.#campaign(lead));
  }

  /**
   * Like {@link run}, but in the background. If `lead` throws, the candidate gives up the key, reports
   * the error, pauses and campaigns again.
   *
   * Errors go to `onError`, or else to the client's logger, or else to the console. That includes a
   * refusal of the key, the lease or the credentials, after which the candidate leaves the election.
   */
  start(lead: (term: Term) => unknown): void {
    checkFunction("the argument of start", lead);
    void this.#campaigns.track(this.#campaignInBackground(lead));
  }

  /**
   * Leaves the election for good: aborts the term's signal, waits until `lead` has ended, and
   * resigns. It never rejects. Called from `lead` or `onError`, it does not wait.
   */
  stop(): Promise<void> {
    return this.#campaigns.stop();
  }

  /** Returns the current leader, or `null`. The answer may be outdated when it arrives. */
  leader(options?: CallOptions): Promise<Holder | null> {
    return this.#campaigns.locks.holder(this.#key, options);
  }

  async #campaign(lead: Lead): Promise<void> {
    const { stopped } = this.#campaigns;
    while (!stopped.aborted) {
      const failure = await this.#attempt(lead);
      if (!failure) return;
      if (failure.kind !== "passing") throw failure.error;

      await this.#campaigns.callOnError(failure.error);
      await this.#campaigns.pause(stopped);
    }
  }

  async #campaignInBackground(lead: Lead): Promise<void> {
    const { stopped } = this.#campaigns;
    while (!stopped.aborted) {
      const failure = await this.#attempt(lead);
      if (!failure) return;
      if (failure.kind === "lasting" && failure.error instanceof ClientClosedError) return;

      const event = failure.kind === "lasting" ? "leaves the election" : "failed";
      await this.#campaigns.report(`the candidate for ${quote(this.#key)} ${event}`, failure.error);
      if (failure.kind === "lasting") return;
      await this.#campaigns.pause(stopped);
    }
  }

  #attempt(lead: Lead): Promise<Failure | undefined> {
    const { stopped } = this.#campaigns;
    return this.#campaigns.attempt(this.#key, stopped, (lock) =>
      this.#campaigns.callBack(() => serveTerm(lock, stopped, lead)),
    );
  }
}
