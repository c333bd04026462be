import { ClientClosedError } from "../errors.js";
import { jitter } from "./clock.js";
import type { Connection } from "./connection.js";
import { RETRY_INTERVAL } from "./router.js";
import type { Session } from "./session.js";
import { Sleeper } from "./sleeper.js";

/** After this many retries, an operation pauses for RETRY_INTERVAL between its attempts. */
const IMMEDIATE_RETRIES = 2;
/** A sleep that ends this much too late shows that the event loop was blocked. */
const STALL = 500;
/** Limits the connections that an acquire or a lock remembers to give up. */
export const MAX_OLD_CONNECTIONS = 256;
const ADVICE = "; to wait longer for a server, raise the client's unavailableAfter";

/** Picks the connection for each attempt of one request, paces the attempts, and gives up. */
export abstract class Operation extends Sleeper {
  /** Limits the search for a server, which begins with the first failure. */
  protected searchTimeout: number;
  /** The end of the doubt that an acquire waits for. Its searchTimeout counts from then. */
  protected doubtEnd = -Infinity;
  /** Limits the whole operation. */
  protected deadline = Infinity;
  /** Whether the operation continues while the client is closing. */
  protected duringClose = false;
  /** Whether the operation goes on although every address refuses the client. */
  protected duringRefusal = false;

  #searchStart = Infinity;
  #failures = 0;
  #avoid: Connection | undefined;
  #retryAt = 0;
  #activations = 0;
  #sleptUntil = Infinity;

  constructor(
    protected readonly session: Session,
    private readonly turn: number,
    signal: AbortSignal | undefined,
  ) {
    super(session.clock, signal);
    this.searchTimeout = session.settings.unavailableAfter;
  }

  override sleep(until: number): Promise<void> {
    this.#sleptUntil = Math.min(until, this.deadline);
    return super.sleep(this.#sleptUntil);
  }

  protected throwIfStopped(): void {
    if (this.signal?.aborted) throw this.signal.reason;
    const { state } = this.session;
    if (state === "closed" || (state === "closing" && !this.duringClose)) {
      throw new ClientClosedError();
    }
  }

  /** Returns the connection for the next attempt, or undefined if the caller must awaitRoute. */
  protected pick(): Connection | undefined {
    this.throwIfStopped();
    const { router } = this.session;
    if (this.#failures === 0 && router.usable.length > 0) return router.pick(this.turn);
    const now = this.clock.now();
    this.#forgiveStall(now);
    this.#searchStart = Math.min(this.#searchStart, now);
    if (now >= this.deadline) throw router.unavailable();
    // A new active node ends the pause, because the last attempt may have preceded the failover.
    if (now < this.#retryAt && router.activations === this.#activations) return undefined;
    const connection = router.pickOrDial(this.turn + this.#failures, this.#avoid);
    const refused = !connection && !this.duringRefusal && router.refusedSince(this.#searchStart);
    if (refused || this.#isExhausted(now, connection)) throw router.unavailable(ADVICE);
    return connection;
  }

  /** Waits until pick may have another result. */
  protected async awaitRoute(): Promise<void> {
    const now = this.clock.now();
    if (now >= this.deadline) throw this.session.router.unavailable();
    const instants = [this.#retryAt, this.#searchEnd(), now + RETRY_INTERVAL];
    this.session.router.watchers.add(this.wake);
    await this.sleep(Math.min(...instants.filter((instant) => instant > now)));
    this.session.router.watchers.delete(this.wake);
  }

  protected noteFailure(connection: Connection): void {
    this.#avoid = connection;
    this.#activations = this.session.router.activations;
    if (++this.#failures > IMMEDIATE_RETRIES) {
      this.#retryAt = this.clock.now() + jitter(RETRY_INTERVAL);
    }
  }

  protected restartSearch(): void {
    this.#searchStart = Infinity;
    this.#failures = 0;
  }

  #searchEnd(): number {
    return Math.max(this.#searchStart, this.doubtEnd) + this.searchTimeout;
  }

  /** Extends the limits by the time in which a blocked event loop kept the client from trying. */
  #forgiveStall(now: number): void {
    const overslept = now - this.#sleptUntil;
    this.#sleptUntil = Infinity;
    if (overslept < STALL) return;
    this.#searchStart += overslept;
    this.deadline += overslept;
  }

  /** Reports whether the search has timed out, with a failed attempt or dial for each link. */
  #isExhausted(now: number, candidate: Connection | undefined): boolean {
    if (now < this.#searchEnd()) return false;
    const { links, configured } = this.session.router;
    const down = links.filter((link) => !link.connection && link.failedAt >= this.#searchStart);
    return this.#failures + (candidate ? 0 : down.length) >= configured.length;
  }
}
