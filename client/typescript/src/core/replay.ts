import type { Attempts } from "./cancel.js";
import type { Connection } from "./connection.js";
import { RELEASE_TIMEOUT } from "./release.js";
import { Ring } from "./ring.js";
import type { Session } from "./session.js";
import { Sleeper } from "./sleeper.js";
import { isRetryable } from "./wire.js";

const RECENT_WINDOW = 5000;
const MAX_RECENT = 1 << 16;
const MAX_ABANDONED = 1024;
/** Releases are replayed in batches with a pause, so that new requests do not queue behind them. */
const BATCH = 64;
const PAUSE = 1;

/**
 * Sends a new active node the requests that it may have missed. A crashed node may have confirmed a
 * release without replicating it, and a partitioned node may have granted an unanswered acquire.
 */
export class Replay {
  readonly #releases = new Ring<{ key: string; token: string; expires: number }>(MAX_RECENT);
  readonly #abandoned = new Ring<Attempts & { expires: number }>(MAX_ABANDONED);
  /** The latest active node. */
  #generation = 0;
  #address = "";
  /** The number of changes of that node, and the last change whose replay has completed. */
  #changes = 0;
  #completed = 0;
  readonly #started = new WeakMap<Connection, number>();

  constructor(private readonly session: Session) {}

  noteRelease(key: string, token: string): void {
    this.#releases.add({ key, token, expires: this.session.clock.now() + RECENT_WINDOW });
  }

  /** Remembers a finished acquire for the length of its lease, if an attempt got no reply. */
  abandon(attempts: Attempts): void {
    if (attempts.oldConnections.length === 0) return;
    this.#abandoned.add({ ...attempts, expires: this.session.clock.now() + attempts.lease });
  }

  /** Each connection to a new active node starts a replay, until one completes. */
  startIfNeeded(connection: Connection): void {
    const { generation, link } = connection;
    const sameGeneration = generation === this.#generation;
    if (generation < this.#generation || (sameGeneration && link.address > this.#address)) return;
    if (this.#address && !(sameGeneration && link.address === this.#address)) this.#changes++;
    this.#generation = generation;
    this.#address = link.address;
    if ([this.#completed, this.#started.get(connection)].includes(this.#changes)) return;
    this.#started.set(connection, this.#changes);
    void this.#run(connection, this.#changes);
  }

  async #run(connection: Connection, change: number): Promise<void> {
    const { session } = this;
    for (const { key, tag, oldConnections, last } of this.#unexpired(this.#abandoned)) {
      connection.giveUp(oldConnections);
      if (last?.state === "closed") connection.giveUp([last.number]);
      connection.post({ op: "C", tag: session.nextTag(), args: String(tag), key });
    }
    for (const [i, { key, token }] of this.#unexpired(this.#releases).entries()) {
      if (i > 0 && i % BATCH === 0)
        await new Sleeper(session.clock).sleep(session.clock.now() + PAUSE);
      if (connection.state !== "open" || connection.draining) return;
      connection.post({ op: "R", tag: session.nextTag(), args: token, key });
    }
    // The cancel of an acquire that never existed is answered in order and needs no access right.
    // A ping would be answered even while the server buffers or redirects the other requests.
    const tag = session.nextTag();
    const barrier = { op: "C", tag, args: String(tag), key: "-" } as const;
    const reply = await connection.roundTrip(barrier, RELEASE_TIMEOUT);
    if (reply && !isRetryable(reply)) this.#completed = Math.max(this.#completed, change);
  }

  #unexpired<T extends { expires: number }>(ring: Ring<T>): T[] {
    const now = this.session.clock.now();
    return ring.newestFirst().filter(({ expires }) => expires > now);
  }
}
