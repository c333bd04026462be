import { LockLostError, LockRefusedError, type LossReason } from "../errors.js";
import { maxMargin, type Terms } from "../input/terms.js";
import { messageOf, quote } from "../text.js";
import { Timer } from "./clock.js";
import { MAX_OLD_CONNECTIONS } from "./operation.js";
import { Repeatable } from "./repeatable.js";
import type { Reporter } from "./reporter.js";
import { RETRY_INTERVAL } from "./router.js";
import type { Session } from "./session.js";
import { Sleeper } from "./sleeper.js";
import { formatTime, isNotHeld } from "./wire.js";

/** The lock that a lease keeps alive. */
export interface Leased {
  readonly key: string;
  readonly wireToken: string;
  readonly reporter: Reporter | undefined;
  /** Unlike ended, reading live ends a lock whose time is up. */
  readonly live: boolean;
  readonly ended: boolean;
  readonly failure: Error | undefined;
  readonly reason: Error;
  lose(reason: LossReason): void;
}

/** The end of a lease. */
interface Expiry {
  /** When the lease expires. Unless it is guessed, the server's deadline is no earlier. */
  readonly deadline: number;
  /** When the holder is told, which is the margin before the deadline. */
  readonly lostAt: number;
}

/** The deadline and the renewals of one lock. */
export class Lease {
  expiry: Expiry = { deadline: 0, lostAt: 0 };
  /** Whether the lease may have expired before the grant arrived. */
  guessed = false;
  /** The length that renewals request. */
  length: number;
  autoRenew: boolean;
  /** The end of atLeast, which every renewal must reach. */
  keepUntil = 0;
  /** The end of atMost. */
  endAt = Infinity;
  /** Resolves when the current renewal has ended. */
  renewing: Promise<unknown> | undefined;

  /** The connections on which a renewal may still be in transit. */
  #unanswered: readonly number[] = [];
  /** The shortest length among those renewals, and when the last of them ended. */
  #unansweredLength = Infinity;
  #unansweredAt = -Infinity;
  #renewAt = Infinity;
  /** Why the last renewal failed, unless it succeeded. */
  #failure: unknown;
  #renewal: Renewal | undefined;
  readonly #timer = new Timer(() => this.#tick());

  constructor(
    private readonly session: Session,
    private readonly lock: Leased,
    private readonly terms: Terms,
  ) {
    this.length = terms.lease;
    this.autoRenew = terms.renew;
  }

  get deadline(): number {
    return this.expiry.deadline;
  }

  /**
   * Starts a lease that the server granted between earliest and latest. The two are far apart if
   * the acquire waited on a quiet connection. An immediate renewal then gives an exact deadline,
   * and until then the client guesses that half of the time until the loss remains. A grant that
   * took over half of that time counts as a guess too, because a renewal that is as slow would come
   * too late.
   */
  start(earliest: number, latest: number, waited: boolean): void {
    const granted = Math.max(this.length, this.terms.atLeast);
    if (this.terms.atLeast > 0) this.keepUntil = latest + this.terms.atLeast;
    if (latest - earliest > this.length / 10) this.#renewAt = latest;
    else if (this.autoRenew) this.#renewAt = this.#renewalOf(earliest, this.length);
    const half = (granted - this.#marginOf(granted)) / 2;
    this.guessed = waited && latest - earliest > half;
    const start = this.guessed ? latest - half : earliest;
    this.setExpiry(this.expiryOf(start, granted));
  }

  stop(): void {
    this.session.clock.clear(this.#timer);
    this.#renewal?.wake();
  }

  expiryOf(start: number, length: number): Expiry {
    const deadline = start + length;
    return { deadline, lostAt: deadline - this.#marginOf(length) };
  }

  setExpiry(expiry: Expiry): void {
    this.expiry = expiry;
    this.schedule();
  }

  schedule(): void {
    if (this.lock.ended) return;
    const renewAt = this.renewing ? Infinity : this.#renewAt;
    this.session.clock.set(this.#timer, Math.min(renewAt, this.expiry.lostAt, this.endAt));
  }

  renewSoon(): void {
    this.#renewAt = this.session.clock.now();
    this.schedule();
  }

  /** Replaces a guessed deadline with an exact one, if a server replies. It never rejects. */
  async confirm(signal: AbortSignal | undefined): Promise<void> {
    await this.renew(this.length, signal).catch(() => {});
  }

  /** Returns what has kept the renewals from succeeding, if any was tried. */
  obstacle(): unknown {
    const { router } = this.session;
    if (this.renewing && (!this.#failure || router.usable.length === 0)) {
      return router.unavailable();
    }
    return this.#failure;
  }

  /** Renewals run one at a time, so that the client knows which one the server applied last. */
  async renew(length: number | undefined, signal?: AbortSignal): Promise<void> {
    while (this.renewing) {
      await new Sleeper(this.session.clock, signal).waitFor(this.renewing, Infinity);
      signal?.throwIfAborted();
    }
    const request = this.#request(length ?? this.length, signal).finally(() => {
      this.renewing = this.#renewal = undefined;
      this.schedule();
    });
    this.renewing = request.catch(() => {});
    this.schedule();
    await request;
  }

  /**
   * Makes a request take effect after the unanswered renewals. Their server may only be slow, so
   * their connections get as long as a ping. The lock matters more than a connection, so they get at
   * most half of its time. A request that must be answered sooner passes its own limit.
   */
  overtake(request: Repeatable, limit = Infinity): void {
    const { clock, settings } = this.session;
    const halfTime = (clock.now() + this.expiry.lostAt) / 2;
    request.oldConnections = this.#unanswered;
    request.giveUpAt = Math.min(
      this.#unansweredAt + settings.pingTimeout,
      halfTime,
      clock.now() + limit,
    );
  }

  #marginOf(length: number): number {
    return Math.min(this.terms.margin, maxMargin(length));
  }

  /** Returns when to renew, so that two thirds of the lease are left before the holder is told. */
  #renewalOf(start: number, length: number): number {
    return start + length / 3 - this.#marginOf(length);
  }

  #tick(): void {
    if (!this.lock.live) return;
    this.renew(this.length).catch((error) => {
      if (!this.lock.live) return;
      this.session.log("warn", `could not renew ${quote(this.lock.key)}: ${messageOf(error)}`);
      const now = this.session.clock.now();
      // A refusal is likely to recur, so it gets a longer pause.
      const pause = Math.min(RETRY_INTERVAL, this.length / 10 + 1);
      const longer = error instanceof LockRefusedError ? (this.expiry.lostAt - now) / 10 : 0;
      this.#renewAt = now + Math.max(pause, longer);
      this.schedule();
    });
  }

  async #request(length: number, signal: AbortSignal | undefined): Promise<void> {
    const oldDeadline = this.deadline;
    const began = this.session.clock.now();
    const requested = Math.max(length, this.keepUntil - began);
    const renewal = new Renewal(this.session, this.lock, this, requested, signal);
    this.#renewal = renewal;
    // A shorter renewal in transit could arrive later, and shorten the lease unnoticed.
    const overtaking = requested > this.#unansweredLength;
    if (overtaking) this.overtake(renewal);
    try {
      await renewal.send();
      if (overtaking) {
        this.#unanswered = [];
        this.#unansweredLength = Infinity;
      }
      this.length = length;
      this.guessed = false;
      this.#failure = undefined;
      this.expiry = this.expiryOf(renewal.answeredSent, requested);
      this.#renewAt = this.autoRenew ? this.#renewalOf(renewal.answeredSent, length) : Infinity;
      this.lock.reporter?.emit("renew", began);
    } catch (error) {
      this.#failure = error;
      // A release interrupts the renewal, which is no failure.
      if (!this.lock.ended || this.lock.failure instanceof LockLostError) {
        this.lock.reporter?.emit("renew", began, error);
      }
      if (this.autoRenew && this.deadline < oldDeadline) this.renewSoon();
      throw error;
    } finally {
      if (renewal.unanswered.length > 0) {
        this.#unanswered = [...this.#unanswered, ...renewal.unanswered].slice(-MAX_OLD_CONNECTIONS);
        this.#unansweredAt = this.session.clock.now();
        this.#unansweredLength = Math.min(this.#unansweredLength, requested);
      }
    }
  }
}

/** One renewal of a lock. It gives up when the lock ends. */
class Renewal extends Repeatable {
  readonly #oldExpiry: Expiry;

  constructor(
    session: Session,
    private readonly lock: Leased,
    private readonly lease: Lease,
    private readonly length: number,
    signal: AbortSignal | undefined,
  ) {
    super(session, "K", lock.key, `${lock.wireToken} ${formatTime(length)}`, signal);
    this.#oldExpiry = lease.expiry;
    this.duringClose = this.duringRefusal = true;
    this.attemptTimeout = Math.max(1, Math.min(this.attemptTimeout, lease.length / 6));
  }

  async send(): Promise<void> {
    const reply = await this.run();
    if (reply.kind === "E" && isNotHeld(reply.code)) this.lock.lose(reply.code);
    if (this.lock.ended) throw this.lock.reason;
    if (reply.kind !== "E") return;
    this.countAttempt(-1);
    throw new LockRefusedError(this.key, reply.code);
  }

  protected override throwIfStopped(): void {
    if (!this.lock.live) throw this.lock.reason;
    super.throwIfStopped();
  }

  /** While a renewal may have been executed, the earlier of the two deadlines applies. */
  protected override countAttempt(delta: 1 | -1): void {
    super.countAttempt(delta);
    const { lease } = this;
    const requested = lease.expiryOf(this.clock.now(), this.length);
    const earlier = {
      deadline: Math.min(lease.expiry.deadline, requested.deadline),
      lostAt: Math.min(lease.expiry.lostAt, requested.lostAt),
    };
    lease.setExpiry(this.attempts === 0 ? this.#oldExpiry : earlier);
  }
}
