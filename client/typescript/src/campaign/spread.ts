import { createHash } from "node:crypto";
import type { LockClient } from "../client.js";
import { ClientClosedError } from "../errors.js";
import { MAX_MEMBERS } from "../input/members.js";
import { checkFunction, checkKey, checkKeys, describe, sortedKeys } from "../input/values.js";
import { quote } from "../text.js";
import { Campaigns, type SpreadOptions } from "./campaigns.js";
import { Replica, type Report, type SpreadTerm } from "./replica.js";

/**
 * Spreads keys, such as the shards of an outbox, evenly over the replicas of a service. Each key has
 * its own lock and token, and so one worker at a time. The loads differ by at most one key, and a
 * replica that joins or leaves moves the fewest keys possible.
 *
 * Each call of {@link run} or {@link start} is a separate replica.
 */
export class Spread {
  readonly #campaigns: Campaigns;
  readonly #membership: string;
  readonly #keys: readonly string[];

  /**
   * Creates the spread, without contacting a server.
   *
   * @param group Names the replicas that share the keys. They hold the shared key
   * `GROUP/spread-of-N-DIGEST`, and need the rights `acquire` and `query` there.
   * @param keys From 1 to 256 different keys. Replicas divide them only with those that have the same
   * keys, in any order. So a deploy can change the list.
   * @throws TypeError or RangeError if the group, a key or an option is invalid.
   */
  constructor(
    locks: LockClient,
    group: string,
    keys: readonly string[],
    options: SpreadOptions = {},
  ) {
    this.#campaigns = new Campaigns(locks, options);
    if (typeof group !== "string" || group === "") {
      throw new TypeError(
        `the group must be a name such as "billing/outbox", not ${describe(group)}`,
      );
    }
    if (!Array.isArray(keys)) throw new TypeError(`keys must be an array, not ${describe(keys)}`);
    if (keys.length > MAX_MEMBERS) {
      throw new RangeError(
        `the spread has ${keys.length} keys; list at most ${MAX_MEMBERS}, ` +
          "and hash your items into that many buckets",
      );
    }
    this.#keys = checkKeys(keys);
    this.#membership = checkKey(membershipKey(group, keys));
  }

  /**
   * Joins the group, and calls `work` for each key of this replica's share. The calls run at the same
   * time, and each must end when its term's signal aborts. Its key is released afterwards.
   *
   * If `work` returns or throws, the replica takes a key again within one interval. Errors go to
   * `onError`, or else to the client's logger, or else to the console.
   *
   * If `work` does not end after a loss, the replica reports that and leaves the group, so that
   * another replica takes the key. It keeps its other keys meanwhile, and joins again when that work
   * has ended.
   *
   * `run` ends after {@link stop}, once all work has ended. It rejects with `ClientClosedError`, with
   * `LockRefusedError` for a key, the lease or the credentials, and with `LockError` if the servers
   * are too old. If nothing awaits the result, use {@link start}.
   */
  async run(work: (term: SpreadTerm) => unknown): Promise<void> {
    checkFunction("the argument of run", work);
    const report: Report = (event, error, key) =>
      this.#campaigns.onError
        ? this.#campaigns.callOnError(error, key)
        : this.#campaigns.report(event, error);
    await this.#campaigns.track(this.#serve(work, report));
  }

  /** Like {@link run}, but in the background. A refusal is reported, and ends the replica. */
  start(work: (term: SpreadTerm) => unknown): void {
    checkFunction("the argument of start", work);
    const report: Report = (event, error, key) => this.#campaigns.report(event, error, key);
    const served = this.#serve(work, report).catch(async (error) => {
      if (error instanceof ClientClosedError) return;
      await report(`the replica leaves ${quote(this.#membership)}`, error);
    });
    void this.#campaigns.track(served);
  }

  /**
   * Leaves the group for good: aborts the signals of all terms, and waits until the work has ended.
   * It never rejects. Called from `work` or `onError`, it does not wait.
   */
  stop(): Promise<void> {
    return this.#campaigns.stop();
  }

  #serve(work: (term: SpreadTerm) => unknown, report: Report): Promise<void> {
    return new Replica(this.#campaigns, this.#membership, this.#keys, work, report).run();
  }
}

/** Returns the key that the replicas of one list share. All languages must agree on it. */
export function membershipKey(group: string, keys: readonly string[]): string {
  const digest = createHash("sha256").update(sortedKeys(keys).join("\n")).digest("hex");
  return `${group}/spread-of-${keys.length}-${digest.slice(0, 8)}`;
}
