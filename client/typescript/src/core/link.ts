import { jitter, Timer } from "./clock.js";
import { Connection, type Dialer, type Pool, type ServerObserver } from "./connection.js";
import type { Context } from "./context.js";

const REDIAL_INTERVAL = 3000;
/** Replaces REDIAL_INTERVAL while an operation needs a connection. */
export const MIN_REDIAL_INTERVAL = 200;
/**
 * The time before the first redial of a node that a takeover has left behind. It is below the
 * default failure timeout, after which that node would replace a successor that hangs.
 */
const MOVED_ON_DELAY = 1000;
/** For each spare that a dial may get: how long the dial or spare before it must have been silent. */
const SPARE_DELAYS = [1000, 3000] as const;
/**
 * A link stands aside for this many dial timeouts. By default, that is about the time that a holder
 * has to come back.
 */
const STAND_ASIDE_TIMEOUTS = 4;

/** Is also told when a link gains, loses or fails to get a connection. */
export interface LinkObserver extends ServerObserver {
  connected(connection: Connection, activeAddress: string): void;
  disconnected(connection: Connection): void;
  dialFailed(link: Link): void;
  hasMovedOn(connection: Connection): boolean;
}

/**
 * Maintains a connection to one address.
 *
 * A server that accepts a dial and leaves it unanswered is probably busy with a rush of clients. So
 * after such a round the link starts no spares, and one of the two links to a single address stands
 * aside. Every client then gets a first connection before any gets a second. But the address may
 * also lead to a silent node, so the first operation that waits still gets a round with spares.
 */
export class Link implements Dialer {
  /** The connection that takes requests. It is undefined while the link is down. */
  connection: Connection | undefined;
  /** The last failure since the link was connected. */
  error: Error | undefined;
  /**
   * When a dial last failed. A broken connection does not count, because an operation that used it
   * has already counted a failed attempt. The link keeps failing while it stands aside.
   */
  failedAt = -Infinity;
  /** Counts the consecutive failed dials. */
  failedDials = 0;
  /** The other link to a single address. */
  twin: Link | undefined;

  readonly #timer = new Timer(() => this.#dial());
  /** The newest connection, unless it has ended or its replacement is scheduled. */
  #newest: Connection | undefined;
  /** The spares of the current dial, including those that have failed. */
  readonly #spares = new Set<Connection>();
  #spareDue = Infinity;
  /** Whether the server accepted the last round of dials and left it unanswered. */
  #unanswered = false;
  /** Whether an operation has waited for the current round, and for one of the unanswered ones. */
  #awaited = false;
  #sparesSpent = false;
  #asideUntil = -Infinity;
  #earliestDial = 0;
  #lastImmediateRedial = -Infinity;
  #lastReplacement = -Infinity;
  #stopped = false;

  constructor(
    private readonly context: Context,
    private readonly pool: Pool,
    private readonly observer: LinkObserver,
    readonly address: string,
  ) {}

  /** Schedules the next dial. */
  dialAt(instant: number): void {
    this.#newest = undefined;
    if (instant <= this.context.clock.now()) this.#dial();
    else if (!this.#stopped) this.context.clock.set(this.#timer, instant);
  }

  /** Asks a link that is down to dial as soon as it may. */
  requestDial(): void {
    if (this.connection) return;
    const now = this.context.clock.now();
    this.#awaited = true;
    if (this.#standsAside()) {
      if (!this.#sparesSpent) this.#startOver();
    } else if (this.error && !this.#newest) {
      this.dialAt(Math.min(this.#timer.due, this.#earliestDial));
    } else if (this.#newest?.state === "dialing" && now >= this.#spareDue) {
      // An address may lead to several nodes, and a silent one must not use up an operation's time.
      // But the node may only be busy, so the spares are few, and none replaces an earlier dial.
      this.#spares.add(new Connection(this.context, this.pool, this, this.observer));
      this.#spareDue = now + (SPARE_DELAYS[this.#spares.size] ?? Infinity);
    }
  }

  /** Opens a connection in place of the given one, which stays in use meanwhile. */
  replace(connection: Connection): void {
    if (connection !== this.#newest) return;
    const earliest = this.#lastReplacement + jitter(MIN_REDIAL_INTERVAL);
    this.#lastReplacement = Math.max(earliest, this.context.clock.now());
    this.dialAt(earliest);
  }

  /** Like replace, but the given connection gets no more requests. */
  replaceNow(connection: Connection): void {
    connection.draining = true;
    if (this.connection === connection) this.connection = undefined;
    this.replace(connection);
  }

  stop(reason: Error): void {
    this.#stopped = true;
    this.context.clock.clear(this.#timer);
    if (this.connection) this.connection.draining = true;
    this.#newest?.close(reason);
    this.#closeSpares();
  }

  connected(connection: Connection, activeAddress: string): void {
    if (this.#newest && this.#spares.has(connection)) {
      this.#spares.delete(connection);
      this.#spares.add(this.#newest);
      this.#newest = connection;
    }
    this.#closeSpares();

    if (this.connection) this.connection.draining = true;
    this.connection = connection;
    this.error = undefined;
    this.failedDials = 0;
    this.#unanswered = this.#sparesSpent = false;
    this.observer.connected(connection, activeAddress);
    this.context.log("debug", `connected to the lock server ${this.address}`);
  }

  /** Redials at once, but only once in each REDIAL_INTERVAL. */
  disconnected(connection: Connection, error: Error): void {
    if (this.#stopped) return;
    const now = this.context.clock.now();
    if (connection === this.#newest) {
      if (this.observer.hasMovedOn(connection)) {
        this.dialAt(now + jitter(MOVED_ON_DELAY));
      } else if (now - this.#lastImmediateRedial >= REDIAL_INTERVAL) {
        this.#lastImmediateRedial = now;
        this.dialAt(now);
      } else {
        this.dialAt(now + jitter(REDIAL_INTERVAL));
      }
    }
    if (connection === this.connection) {
      this.connection = undefined;
      this.#noteFailure("lost the connection", error);
      this.observer.disconnected(connection);
    }
  }

  dialFailed(connection: Connection, error: Error): void {
    if (this.#stopped || this.#spares.has(connection)) return;
    this.#closeSpares();
    this.failedDials++;
    const { clock, settings } = this.context;
    this.#unanswered = connection.dialTime.unanswered;
    this.#sparesSpent = this.#unanswered && (this.#sparesSpent || this.#awaited);
    if (this.#unanswered && this.#twinSuffices()) {
      this.#asideUntil = clock.now() + jitter(STAND_ASIDE_TIMEOUTS * settings.dialTimeout);
    }
    // The pause counts from the failure. Node cannot exit during a dial, so dials that time out
    // must not follow each other directly.
    this.dialAt(Math.max(clock.now() + jitter(REDIAL_INTERVAL), this.#asideUntil));
    this.#reportFailedDial(error);
  }

  /** Starts over, if the link stands aside for a twin that no longer suffices. */
  recall(): void {
    if (this.#standsAside() && !this.#twinSuffices()) this.#startOver();
  }

  #startOver(): void {
    this.#asideUntil = this.failedAt = this.context.clock.now();
    this.#unanswered = this.#sparesSpent = false;
    this.dialAt(this.#earliestDial);
  }

  #standsAside(): boolean {
    return this.context.clock.now() < this.#asideUntil;
  }

  /**
   * Reports whether the twin has the active node, or keeps a dial waiting at the busy server. A
   * connection to a standby does not do, because the address may also lead to the active node.
   */
  #twinSuffices(): boolean {
    const { twin } = this;
    if (!twin) return false;
    return twin.connection ? twin.connection.active : twin.#unanswered && !twin.#standsAside();
  }

  /** Keeps a dial that goes on for a slow lookup from extending a time that the program set. */
  dialOverdue(connection: Connection, error: Error): void {
    if (connection === this.#newest && this.context.settings.unavailableAfterSet) {
      this.#reportFailedDial(error);
    }
  }

  #reportFailedDial(error: Error): void {
    this.failedAt = Math.max(this.context.clock.now(), this.#asideUntil);
    this.#noteFailure("cannot connect", error);
    this.observer.dialFailed(this);
  }

  #closeSpares(): void {
    for (const spare of this.#spares) spare.close(new Error("the dial was given up"));
    this.#spares.clear();
  }

  #noteFailure(event: string, error: Error): void {
    if (error.message !== this.error?.message) {
      this.context.log("info", `${event} to the lock server ${this.address}: ${error.message}`);
    }
    this.error = error;
  }

  #dial(): void {
    if (this.#stopped) return;
    this.context.clock.clear(this.#timer);
    this.#earliestDial = this.context.clock.now() + jitter(MIN_REDIAL_INTERVAL);
    this.#awaited = false;
    this.#spareDue = this.#sparesSpent ? Infinity : this.context.clock.now() + SPARE_DELAYS[0];
    this.#newest = new Connection(this.context, this.pool, this, this.observer);
  }
}
