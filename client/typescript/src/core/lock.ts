import {
  ClientClosedError,
  LockLostError,
  LockNotHeldError,
  LockReleasedError,
  LossReason,
} from "../errors.js";
import { secondsHint } from "../input/seconds.js";
import { callSignal, type Terms } from "../input/terms.js";
import { positiveTime } from "../input/values.js";
import type { CallOptions, Lock, LockMode } from "../types.js";
import { Cancel } from "./cancel.js";
import { ChurnMap } from "./churnmap.js";
import { HeldKeys } from "./heldkeys.js";
import { Lease, type Leased } from "./lease.js";
import { logFailedRelease, type Outcome, RELEASE_TIMEOUT, Release } from "./release.js";
import { FIRST_ATTEMPT_TIMEOUT } from "./repeatable.js";
import { type Attempts, toGiveUp } from "./replay.js";
import type { Reporter } from "./reporter.js";
import type { Session } from "./session.js";

const NO_RENEWAL = "no renewal ran in time: the event loop was blocked, or the process was paused";

/** The locks that a session holds. */
export class LockTable {
  /** The locks by the tags of their acquires. Each member of a pool gets a tag of its own. */
  readonly byTag = new ChurnMap<number, HeldLock>();
  readonly keys = new HeldKeys();

  constructor(readonly session: Session) {}

  withToken(token: string): HeldLock | undefined {
    return this.byTag.values().find((lock) => lock.wireToken === token);
  }
}

/** Implements Lock. It creates its signal and its errors only on demand, because they are slow. */
export class HeldLock implements Lock, Leased {
  readonly key: string;
  readonly mode: LockMode;
  /** Whether the client has stopped keeping the key. The holder may have been told earlier. */
  ended = false;
  /** The error of a lock that ended before its user released it. */
  failure: Error | undefined;
  /** Tells a MultiLock of the end. */
  onEnd: (() => void) | undefined;

  readonly #session: Session;
  readonly #table: LockTable;
  readonly #lease: Lease;
  readonly #attempts: Attempts;
  readonly #tag: number;
  /** The client ID that acquired the lock. */
  readonly #owner: string;
  #reporter: Reporter | undefined;
  #atMost = Infinity;
  #controller: AbortController | undefined;
  /** Until the acquire has succeeded, a release ignores atLeast, because no work has run. */
  #handedOut = false;
  /** Whether a method has thrown the failure to the user. */
  #reported = false;
  #releaseCalled = false;
  /** Whether the holder was told that the lock has ended. */
  #told = false;
  #inBlock = false;
  /** Whether the release reports how a job has ended, as far as that is known by then. */
  #isRun = false;
  /** Whether a callback is a job even without atLeast. */
  readonly #isJob: boolean;
  #outcome: Outcome | undefined;

  constructor(
    table: LockTable,
    readonly wireToken: string,
    terms: Terms,
    attempts: Attempts,
    tag = attempts.tag,
    ofPool = false,
  ) {
    const { session } = table;
    this.key = attempts.key;
    this.mode = terms.limit === 1 ? "exclusive" : "shared";
    this.#lease = new Lease(session, this, terms);
    this.#session = session;
    this.#table = table;
    this.#attempts = attempts;
    this.#owner = session.identity.id;
    this.#tag = tag;
    this.#isJob = ofPool || terms.monitor > 0;
    table.byTag.set(tag, this);
    table.keys.add(this.key, terms.limit);
  }

  // A public field would lead serializers to the session, which has the access token.
  get lease(): Lease {
    return this.#lease;
  }

  get reporter(): Reporter | undefined {
    return this.#reporter;
  }

  set reporter(reporter: Reporter | undefined) {
    this.#reporter = reporter;
  }

  get name(): string {
    return this.key;
  }

  get token(): bigint {
    return BigInt(this.wireToken);
  }

  get held(): boolean {
    return this.live && !this.#told;
  }

  /** Whether work runs under the lock, so that only its holder may release it. */
  get inBlock(): boolean {
    return this.#inBlock && !this.#releaseCalled;
  }

  /** Whether the client keeps the key. It reads the clock, because the timer can be late. */
  get live(): boolean {
    // The exit hook releases locks without ending them, so that it runs no abort listeners.
    if (!this.ended && this.#session.state === "closed") this.#end(new ClientClosedError());
    if (this.ended) return false;
    const { expiry, endAt } = this.lease;
    if (this.#session.clock.now() < Math.min(expiry.lostAt, endAt)) return true;
    this.lose(endAt <= expiry.lostAt ? LossReason.HeldTooLong : LossReason.LeaseOver);
    return false;
  }

  get leaseLeft(): number {
    return this.held ? Math.max(0, this.lease.deadline - this.#session.clock.now()) : 0;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (!this.held) this.#controller.abort(this.reason);
    return this.#controller.signal;
  }

  /** Why the lock has ended. */
  get reason(): Error {
    return this.failure ?? new LockReleasedError(this.key);
  }

  check(): void {
    if (!this.held) throw this.#report(this.reason);
  }

  async renew(lease?: number, options?: CallOptions): Promise<void> {
    const length = lease === undefined ? undefined : positiveTime("lease", lease);
    const signal = callSignal(options);
    if (length) this.#session.warnIfSeconds("lease", length);
    try {
      this.check();
      await this.#session.call(this.lease.renew(length, signal));
    } catch (error) {
      throw this.#report(error);
    }
  }

  release(): Promise<void> {
    // The holder may answer a close with a release, which must not fail for that reason.
    return this.#release(!(this.failure instanceof ClientClosedError));
  }

  detach(): void {
    if (!this.live) return;
    this.#table.byTag.delete(this.#tag); // an exit must not release it any more
    this.#end();
  }

  // "await using" reads this property at the declaration, so the read marks the start of a block.
  get [Symbol.asyncDispose](): () => Promise<void> {
    this.enter();
    return async () => {
      await this.discard();
      if (this.failure && !this.#reported) this.check();
    };
  }

  toJSON(): object {
    return { key: this.key, token: this.wireToken, mode: this.mode, held: this.held };
  }

  [Symbol.for("nodejs.util.inspect.custom")](): object {
    return { ...this.toJSON(), token: this.token };
  }

  /** Puts atLeast and atMost into effect. */
  handOut(atMost: number): void {
    this.#handedOut = true;
    if (atMost === Infinity) return;
    this.#atMost = atMost;
    this.lease.endAt = this.#session.clock.now() + atMost;
    this.lease.schedule();
  }

  /** Begins a block. Until the lock ends, close waits for it, and nothing else releases it. */
  enter(): void {
    if (this.ended || this.#inBlock) return;
    this.#inBlock = true;
    this.#session.beginTask();
  }

  /** Begins a callback. The release of a job reports its outcome. */
  beginRun(): void {
    if (this.lease.keepUntil === 0 && !this.#isJob) return;
    this.#isRun = true;
  }

  endRun(outcome: Outcome): void {
    this.#outcome = outcome;
  }

  /** Tells the holder that the lock has ended. By itself, it does not stop the renewals. */
  tell(failure?: Error): void {
    if (this.#told) return;
    this.#told = true;
    this.failure = failure;
    this.onEnd?.();
    this.#controller?.abort(this.reason);
  }

  /** Like release, but never rejects. */
  discard(): Promise<void> {
    return this.#release(false);
  }

  lose(reason: LossReason): void {
    if (this.ended) return;
    const failure = this.#lossError(reason);
    this.#end(failure);
    this.#session.log("warn", failure.message);
    if (reason === LossReason.HeldTooLong) this.#releaseInBackground(this.lease.deadline);
  }

  newRelease(): Release {
    const keepUntil = this.#isKept() ? this.lease.keepUntil : 0;
    const release = new Release(this.#session, this.key, this.wireToken, keepUntil, this.#owner);
    release.endsRun = this.#handedOut && this.lease.keepUntil !== 0;
    if (this.#isRun) release.outcome = this.failure ? "failed" : this.#outcome;
    else if (!this.#handedOut) release.outcome = this.#outcome;
    if (keepUntil !== 0) this.lease.overtake(release, RELEASE_TIMEOUT - FIRST_ATTEMPT_TIMEOUT);
    return release;
  }

  #lossError(reason: LossReason): LockLostError {
    const { lease } = this;
    const cause = reason === LossReason.LeaseOver ? lease.obstacle() : undefined;
    let hint: string | undefined;
    if (reason === LossReason.HeldTooLong) hint = secondsHint("atMost", this.#atMost);
    else if (reason !== LossReason.Copied) hint = secondsHint("lease", lease.length);
    if (reason === LossReason.LeaseOver && lease.autoRenew && !cause) hint ??= NO_RENEWAL;
    return new LockLostError(this.key, this.token, reason, { cause, hint });
  }

  async #release(forUser: boolean): Promise<void> {
    if (this.#releaseCalled) return;
    this.#releaseCalled = true;
    if (this.live) {
      const changesBefore = this.#session.replay.changes;
      this.#session.beginCall();
      this.#end();
      try {
        // The final renewal must give up the connections of the renewal that it interrupts.
        if (this.lease.renewing && this.#isKept()) await this.lease.renewing;
        await this.#measure(this.newRelease().send(this.lease.deadline));
        this.#cancelIfMissed(changesBefore);
      } catch (error) {
        if (error instanceof LockNotHeldError) this.#cancelIfMissed(changesBefore);
        if (error instanceof LockNotHeldError) this.failure ??= this.#lossError(error.code);
        else if (error instanceof LockLostError) this.failure ??= error;
        else if (forUser) throw error;
        else logFailedRelease(this.#session, this.key, error);
      } finally {
        this.#abandon();
        this.#session.endCall();
      }
    } else if (this.failure instanceof LockLostError) {
      this.#abandon();
      // An unanswered renewal may have extended a lease that expired by the client's clock.
      if (this.failure.reason === LossReason.LeaseOver) {
        this.#releaseInBackground(this.#session.clock.now() + this.lease.length);
      }
    }
    if (forUser && this.failure) this.check();
  }

  #releaseInBackground(leaseEnd: number): void {
    this.#measure(this.newRelease().sendInBackground(leaseEnd)).catch(() => {});
  }

  #measure(release: Promise<void>): Promise<void> {
    return this.#reporter?.measure("release", release) ?? release;
  }

  /** Reports whether the key must stay locked after the lock has ended. */
  #isKept(): boolean {
    const { keepUntil } = this.lease;
    return this.#handedOut && keepUntil !== 0 && keepUntil > this.#session.clock.now();
  }

  #abandon(): void {
    if (!this.#isKept()) this.#session.replay.abandon(this.#attempts);
  }

  /** Cancels a resent acquire if a node became active during the release, whose replay missed it. */
  #cancelIfMissed(changesBefore: number): void {
    if (this.#session.replay.changes === changesBefore) return;
    if (this.#attempts.oldConnections.length === 0 || this.#isKept()) return;
    const oldConnections = toGiveUp(this.#attempts);
    const attempts = { ...this.#attempts, oldConnections, last: undefined };
    void this.#session.track(new Cancel(this.#session, attempts).send());
  }

  #report(error: unknown): unknown {
    this.#reported ||= error === this.failure;
    return error;
  }

  #end(failure?: Error): void {
    this.ended = true;
    this.lease.stop();
    this.#table.keys.remove(this.key);
    this.#reporter?.ended(failure instanceof LockLostError ? failure : undefined);
    if (this.#inBlock) this.#session.endTask();
    this.tell(failure);
    // This comes last, so that the exit hook finds the lock if a listener calls process.exit.
    this.#table.byTag.delete(this.#tag);
  }
}
