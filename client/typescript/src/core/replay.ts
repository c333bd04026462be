import { DEFAULT_LEASE } from "../input/terms.js";
import { jitter } from "./clock.js";
import type { Connection } from "./connection.js";
import type { Context } from "./context.js";
import { Ring } from "./ring.js";
import { RETRY_INTERVAL } from "./router.js";
import { Sleeper } from "./sleeper.js";
import { codeOf, type Reply, type Request } from "./wire.js";

/** A new active node may have missed the releases of this long before the client found it. */
const RECENT_WINDOW = 5000;
const MAX_RECENT = 1 << 16;
const MAX_ABANDONED = 1024;
/** Requests are replayed in batches with a pause, so that new ones do not queue behind them. */
const BATCH = 64;
const PAUSE = 1;

/** The attempts of one acquire, as far as a cancel needs to know them. */
export interface Attempts {
  readonly key: string;
  readonly tag: number;
  readonly lease: number;
  /** The connections of the earlier attempts that got no reply. */
  readonly oldConnections: readonly number[];
  readonly last: Connection | undefined;
}

/** Returns the connections to give up before cancelling an acquire at a new active node. */
export function toGiveUp({ oldConnections, last }: Attempts): readonly number[] {
  return last?.state === "closed" ? [...oldConnections, last.number] : oldConnections;
}

/** A request to repeat until a node has executed it, or its lease would have ended. */
type Missed = Omit<Request, "tag"> & { readonly expires: number };

/**
 * Sends a new active node the requests that it may have missed. A crashed node may have confirmed a
 * release without replicating it, and a partitioned node may have granted an unanswered acquire.
 */
export class Replay {
  readonly #releases = new Ring<{ key: string; token: string; at: number; expires: number }>(
    MAX_RECENT,
  );
  readonly #abandoned = new Ring<Attempts & { expires: number }>(MAX_ABANDONED);
  /** The latest active node. */
  #generation = 0;
  #address = "";
  /** The number of changes of that node, and the last change whose replay has completed. */
  #changes = 0;
  #completed = 0;
  /** Releases after this instant belong to the replay. It stays until a replay completes. */
  #since = 0;
  readonly #started = new WeakMap<Connection, number>();

  constructor(private readonly context: Context) {}

  /** How often the active node has changed. */
  get changes(): number {
    return this.#changes;
  }

  /** Remembers a confirmed release. leaseEnd is 0 if the client does not know the lease. */
  noteRelease(key: string, token: string, leaseEnd: number): void {
    const at = this.context.clock.now();
    // A new active node extends the leases that are about to end.
    const expires = Math.max(leaseEnd || at + DEFAULT_LEASE, at + RECENT_WINDOW);
    this.#releases.add({ key, token, at, expires });
  }

  /** Remembers a finished acquire for the length of its lease, if an attempt got no reply. */
  abandon(attempts: Attempts): void {
    if (attempts.oldConnections.length === 0) return;
    this.#abandoned.add({ ...attempts, expires: this.context.clock.now() + attempts.lease });
  }

  /** Drops all requests, because the locks now belong to a copy of this process. */
  forget(): void {
    this.#releases.clear();
    this.#abandoned.clear();
  }

  /** Each connection to a new active node starts a replay, until one completes. */
  startIfNeeded(connection: Connection): void {
    const { generation, link } = connection;
    const sameGeneration = generation === this.#generation;
    if (generation < this.#generation || (sameGeneration && link.address > this.#address)) return;
    if (this.#completed === this.#changes) this.#since = this.context.clock.now() - RECENT_WINDOW;
    if (this.#address && !(sameGeneration && link.address === this.#address)) this.#changes++;
    this.#generation = generation;
    this.#address = link.address;
    if ([this.#completed, this.#started.get(connection)].includes(this.#changes)) return;
    this.#started.set(connection, this.#changes);
    void this.#run(connection, this.#changes);
  }

  async #run(connection: Connection, change: number): Promise<void> {
    const { clock } = this.context;
    let missed = this.#collect(connection);
    while (missed.length > 0) {
      const replies = await this.#send(connection, missed);
      if (replies.some((reply) => !reply || reply.kind === "M")) return;
      // After a denial of outdated credentials, the next connection starts its own replay.
      if (connection.draining) return;
      missed = missed.filter((_, i) => codeOf(replies[i]) === "not-ready");
      if (missed.length > 0) await new Sleeper(clock).sleep(clock.now() + jitter(RETRY_INTERVAL));
      missed = missed.filter(({ expires }) => expires > clock.now());
    }
    this.#completed = Math.max(this.#completed, change);
  }

  /** Returns the requests to replay, and gives up the connections of the abandoned acquires. */
  #collect(connection: Connection): Missed[] {
    const missed: Missed[] = [];
    for (const attempts of this.#unexpired(this.#abandoned)) {
      const { key, tag, expires } = attempts;
      connection.giveUp(toGiveUp(attempts));
      missed.push({ op: "C", args: String(tag), key, expires });
    }
    for (const { key, token, at, expires } of this.#unexpired(this.#releases)) {
      if (at > this.#since) missed.push({ op: "R", args: token, key, expires });
    }
    return missed;
  }

  /** Sends each request once. A request without a reply by the end of the last lease has undefined. */
  async #send(connection: Connection, missed: readonly Missed[]) {
    const { clock, identity } = this.context;
    const deadline = missed.reduce((last, { expires }) => Math.max(last, expires), 0);
    const replies: Promise<Reply | undefined>[] = [];
    for (const [i, request] of missed.entries()) {
      if (i > 0 && i % BATCH === 0) await new Sleeper(clock).sleep(clock.now() + PAUSE);
      const timeout = deadline - clock.now();
      if (connection.state !== "open" || connection.draining || timeout <= 0) return [undefined];
      replies.push(connection.roundTrip({ ...request, tag: identity.nextTag() }, timeout));
    }
    return Promise.all(replies);
  }

  #unexpired<T extends { expires: number }>(ring: Ring<T>): T[] {
    const now = this.context.clock.now();
    return ring.newestFirst().filter(({ expires }) => expires > now);
  }
}
