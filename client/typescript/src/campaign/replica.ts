// A replica holds a shared key, its membership, and computes its share from its rank there. For each
// key of the share it runs a taker, which is a candidate that makes one attempt at any of the keys.
// Only the takers' locks exclude other workers, so a wrong share can cost evenness but not safety.
//
// A key is stuck if a taker has given it back because earlier work on it still runs. The shares add
// up to the number of keys, so no other replica has room for it. The replica therefore steps aside:
// it leaves the group, which enlarges the other shares, and keeps its own share outside. It reports
// the key only after it has left, because the error handler may be slow.

import { unwatch, watch } from "../core/abort.js";
import { ClientClosedError, LockError, LockRefusedError } from "../errors.js";
import { REFUSALS } from "../refusals.js";
import { quote } from "../text.js";
import type { Lock } from "../types.js";
import {
  type Campaigns,
  canPass,
  type Failure,
  isCausedBy,
  serveTerm,
  type Term,
} from "./campaigns.js";

const RANK_ADVICE = 'a spread needs the right "query" there, or else upgrade the servers';

/** One period in which a replica works on one key of a spread. */
export interface SpreadTerm extends Term {
  /** The key to work on. */
  readonly key: string;
}

/** Gets the errors that a replica outlives. A rejection ends the replica. */
export type Report = (event: string, error: unknown, key?: string) => Promise<unknown>;

/** The answer to a poll, or why there is none. */
interface Poll {
  readonly rank?: number;
  readonly holders?: number;
  readonly error?: unknown;
}

class ServersTooOld extends LockError {
  constructor() {
    super("the lock servers are too old for a spread; upgrade the servers");
  }
}

class Taker {
  readonly stop = new AbortController();
  /** It is undefined while the taker waits for a key. */
  lock: Lock | undefined;
  ended = false;

  /** Whether it fills a part of the share. After a loss or a stop, its work may still be running. */
  get counts(): boolean {
    return !this.ended && !this.stop.signal.aborted && (this.lock?.held ?? true);
  }
}

/** One call of a spread's run or start. */
export class Replica {
  readonly #ended = new AbortController();
  /** The error that has ended the replica, if any. */
  #fault: { readonly error: unknown } | undefined;
  /** It is undefined until a server has told the replica a rank. */
  #share: number | undefined;
  /** The token of the latest membership. A replica that has stepped aside still polls with it. */
  #memberToken = 0n;
  /** The class of the last poll's error. It keeps an outage from being reported in each interval. */
  #lastPollError: unknown;
  readonly #takers = new Map<Taker, Promise<void>>();
  /** The keys whose work is running, even if their locks are lost. */
  readonly #working = new Set<string>();
  /** Those of them that are stuck, and whether the replica has reported that. */
  readonly #stuck = new Map<string, boolean>();

  constructor(
    private readonly campaigns: Campaigns,
    private readonly membership: string,
    private readonly keys: readonly string[],
    private readonly work: (term: SpreadTerm) => unknown,
    private readonly report: Report,
  ) {}

  /** Serves its share until a stop or a fault, and then waits for all work. */
  async run(): Promise<void> {
    const { campaigns } = this;
    if (campaigns.stopped.aborted) return;
    watch(campaigns.stopped, this.#end);

    const { signal } = this.#ended;
    const serve = (lock: Lock) => serveTerm(lock, signal, (term) => this.#followRank(term));
    while (!signal.aborted) {
      const failure = await campaigns.attempt(this.membership, signal, serve, "shared");
      if (failure) {
        await this.#handle("is out of its group, and will join again", failure);
        await campaigns.pause(signal);
      } else await this.#stayOutside();
    }

    unwatch(campaigns.stopped, this.#end);
    await Promise.all(this.#takers.values());
    if (this.#fault) throw this.#fault.error;
  }

  readonly #end = (): void => {
    this.#ended.abort();
    this.#keepTakers(0);
  };

  #fail(error: unknown): void {
    this.#fault ??= { error };
    this.#end();
  }

  /** Reports a failure, or ends the replica if it is lasting. It never rejects. */
  async #handle(event: string, failure: Failure | undefined, key?: string): Promise<void> {
    if (!failure) return;
    const { error, kind } = failure;
    if (kind === "lasting") this.#fail(error);
    else {
      const message = `a replica of ${quote(this.membership)} ${event}`;
      await this.report(message, error, key).catch((thrown) => this.#fail(thrown));
    }
  }

  /** Polls once in each interval, until the membership ends or the replica steps aside. */
  async #followRank(member: Term): Promise<void> {
    const { locks, interval } = this.campaigns;
    this.#memberToken = member.token;
    while (member.held) {
      const { rank = 0, holders = 0 } = await this.#poll(member.signal);
      const hasPeer = rank > 0 && holders > 1;
      if (!hasPeer) await this.#reportStuckKeys();
      else if (this.#stuck.size > 0) return;
      await locks.sleep(interval, member.signal);
    }
  }

  /**
   * Keeps the share of a replica that has stepped aside, until it must join again or has ended.
   * Without a member, the keys beyond that share would stay free. After a lasting refusal, the
   * replica could not learn whether a member is left.
   */
  async #stayOutside(): Promise<void> {
    const { locks, interval } = this.campaigns;
    const { signal } = this.#ended;
    while (!signal.aborted) {
      await this.#reportStuckKeys();
      await locks.sleep(interval, signal);
      if (signal.aborted) return;
      const { holders, error } = await this.#poll(signal);
      const refused = error !== undefined && !canPass(error, false);
      if (this.#stuck.size === 0 || holders === 0 || refused) return;
    }
  }

  /** Reports each key once for as long as it is stuck. */
  async #reportStuckKeys(): Promise<void> {
    for (const [key, reported] of this.#stuck) {
      if (reported) continue;
      this.#stuck.set(key, true);
      const error = new LockError(
        `the work on ${quote(key)} has lost its lock but still runs, ` +
          "so the replica steps aside for any other until that work ends",
      );
      await this.#handle("has a stuck key", { error, kind: "passing" }, key);
    }
  }

  /** Asks for the replica's rank, and adjusts the takers. Without a rank, the share stays. */
  async #poll(signal: AbortSignal): Promise<Poll> {
    const { locks } = this.campaigns;
    let poll: Poll;
    try {
      const { rank, holders } = await locks.rank(this.membership, this.#memberToken, signal);
      if (rank === undefined) throw new ServersTooOld();
      this.#share ??= 0;
      if (rank > 0) this.#share = Math.floor((this.keys.length + holders - rank) / holders);
      this.#lastPollError = undefined;
      poll = { rank, holders };
    } catch (error) {
      poll = { error };
      if (signal.aborted || error instanceof ClientClosedError) return poll;
      await this.#pollFailed(error);
    }
    if (!signal.aborted) this.#keepTakers(this.#share ?? 0);
    return poll;
  }

  /** Ends a replica that can never get a rank. Otherwise it reports each new kind of failure. */
  async #pollFailed(error: unknown): Promise<void> {
    const neverAnswered = this.#share === undefined;
    if (neverAnswered && error instanceof ServersTooOld) {
      this.#fail(error);
    } else if (neverAnswered && error instanceof LockRefusedError && !canPass(error, false)) {
      const detail = [REFUSALS.get(error.code), RANK_ADVICE].filter(Boolean).join("; ");
      this.#fail(new LockRefusedError(error.key, error.code, detail));
    } else if (Object(error).constructor !== this.#lastPollError) {
      this.#lastPollError = Object(error).constructor;
      await this.#handle("did not learn its rank, and keeps its share", { error, kind: "passing" });
    }
  }

  /** Starts or stops takers until this many count. It leaves alone one whose lock is lost. */
  #keepTakers(count: number): void {
    const takers = [...this.#takers.keys()].filter((taker) => taker.counts).sort(bySeniority);
    for (const surplus of takers.slice(count)) surplus.stop.abort();

    for (let missing = count - takers.length; missing > 0; missing--) {
      const taker = new Taker();
      const done = this.#take(taker).finally(() => this.#takers.delete(taker));
      this.#takers.set(taker, done);
    }
  }

  async #take(taker: Taker): Promise<void> {
    const failure = await this.campaigns.attempt({ any: this.keys }, taker.stop.signal, (lock) =>
      this.#workUnder(lock, taker),
    );
    taker.ended = true;
    const key = taker.lock?.key;
    const event = key ? `failed in its work on ${quote(key)}` : "got no key, and will try again";
    await this.#handle(event, failure, key);
  }

  async #workUnder(lock: Lock, taker: Taker): Promise<void> {
    const { key } = lock;
    const stop = taker.stop.signal;
    taker.lock = lock;
    // The work of a lost lock may still run. A second call beside it would be a second worker.
    if (this.#working.has(key)) {
      if (!this.#stuck.has(key)) this.#stuck.set(key, false);
      return;
    }

    this.#working.add(key);
    try {
      const work = (term: Term) => this.work(Object.assign(term, { key }));
      await this.campaigns.callBack(() => serveTerm(lock, stop, work));
    } catch (error) {
      // An error that leaves the block would report a handover as a failed job.
      if (!isCausedBy(error, stop)) throw error;
    } finally {
      this.#working.delete(key);
      this.#stuck.delete(key);
    }
  }
}

/** Orders takers by their tokens, and puts those without a key last. */
function bySeniority({ lock: a }: Taker, { lock: b }: Taker): number {
  if (a && b) return Number(a.token - b.token);
  return Number(!a) - Number(!b);
}
