import { jitter, Timer } from "./clock.js";
import { Connection } from "./connection.js";
import type { Session } from "./session.js";

const REDIAL_INTERVAL = 3000;
/** Replaces REDIAL_INTERVAL while an operation needs a connection. */
export const MIN_REDIAL_INTERVAL = 200;

/** Maintains a connection to one address. */
export class Link {
  /** The connection that takes requests. It is undefined while the link is down. */
  connection: Connection | undefined;
  /** The last failure since the link was connected. */
  error: Error | undefined;
  failedAt = -Infinity;
  /** Counts the consecutive failed dials. */
  failedDials = 0;

  readonly #timer = new Timer(() => this.#dial());
  /** The newest connection, unless it has ended or its replacement is scheduled. */
  #newest: Connection | undefined;
  #earliestDial = 0;
  #lastImmediateRedial = -Infinity;
  #lastReplacement = -Infinity;
  #stopped = false;

  constructor(
    private readonly session: Session,
    readonly address: string,
  ) {}

  /** Schedules the next dial. */
  dialAt(instant: number): void {
    this.#newest = undefined;
    if (instant <= this.session.clock.now()) this.#dial();
    else if (!this.#stopped) this.session.clock.set(this.#timer, instant);
  }

  /** Asks a link that has failed to dial as soon as it may. */
  requestDial(): void {
    if (this.error && !this.connection && !this.#newest) {
      this.dialAt(Math.min(this.#timer.due, this.#earliestDial));
    }
  }

  /** Opens a connection in place of the given one, which stays in use meanwhile. */
  replace(connection: Connection): void {
    if (connection !== this.#newest) return;
    const earliest = this.#lastReplacement + jitter(MIN_REDIAL_INTERVAL);
    this.#lastReplacement = Math.max(earliest, this.session.clock.now());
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
    this.session.clock.clear(this.#timer);
    if (this.connection) this.connection.draining = true;
    this.#newest?.close(reason);
  }

  connected(connection: Connection, activeAddress: string): void {
    if (this.connection) this.connection.draining = true;
    this.connection = connection;
    this.error = undefined;
    this.failedDials = 0;
    this.session.router.connected(connection, activeAddress);
    this.session.log("debug", `connected to the lock server ${this.address}`);
  }

  /** Redials at once, but only once in each REDIAL_INTERVAL. */
  disconnected(connection: Connection, error: Error): void {
    if (this.#stopped) return;
    const now = this.session.clock.now();
    if (connection === this.#newest) {
      const immediate = now - this.#lastImmediateRedial >= REDIAL_INTERVAL;
      if (immediate) this.#lastImmediateRedial = now;
      this.dialAt(immediate ? now : now + jitter(REDIAL_INTERVAL));
    }
    if (connection === this.connection) {
      this.connection = undefined;
      this.#noteFailure("lost the connection", error);
      this.session.router.disconnected(connection);
    }
  }

  dialFailed(error: Error): void {
    if (this.#stopped) return;
    this.failedDials++;
    // The pause counts from the failure. Node cannot exit during a dial, so dials that time out
    // must not follow each other directly.
    this.dialAt(this.session.clock.now() + jitter(REDIAL_INTERVAL));
    this.#noteFailure("cannot connect", error);
    this.session.router.dialFailed(this);
  }

  #noteFailure(event: string, error: Error): void {
    if (error.message !== this.error?.message) {
      this.session.log("info", `${event} to the lock server ${this.address}: ${error.message}`);
    }
    this.error = error;
    this.failedAt = this.session.clock.now();
  }

  #dial(): void {
    if (this.#stopped) return;
    this.session.clock.clear(this.#timer);
    this.#earliestDial = this.session.clock.now() + jitter(MIN_REDIAL_INTERVAL);
    this.#newest = new Connection(this.session, this);
  }
}
