import type { Terms } from "../input/terms.js";
import { quote } from "../text.js";
import type { CallOptions, MultiLock } from "../types.js";
import { unwatch, watch } from "./abort.js";
import { acquire } from "./acquire.js";
import type { HeldLock, LockTable } from "./lock.js";
import { declareUnstarted } from "./monitor.js";
import type { Outcome } from "./release.js";

/** Acquires all of the sorted keys within one wait, or none. */
export async function acquireAll(
  table: LockTable,
  keys: readonly string[],
  terms: Terms,
  job?: string,
): Promise<HeldLocks> {
  const { session } = table;
  terms.signal?.throwIfAborted();
  // The controller first interrupts the acquires, and later signals the end of the MultiLock.
  const controller = new AbortController();
  const { signal } = controller;
  const forward = () => controller.abort(terms.signal?.reason);
  if (terms.signal) watch(terms.signal, forward);
  const waitUntil = session.clock.now() + terms.wait;
  const locks: HeldLock[] = [];
  const all = new HeldLocks(locks, signal);
  try {
    for (const key of keys) {
      const wait = Math.max(0, waitUntil - session.clock.now());
      const provisional = key === keys.at(-1) ? {} : { renew: true, atLeast: 0 };
      const lock = await acquire(table, key, { ...terms, ...provisional, wait, signal });
      lock.onEnd = () => controller.abort(lock.reason);
      locks.push(lock);
      if (key === job && key !== keys.at(-1) && terms.wait > 0) {
        await declareUnstarted(session, key, { ...terms, signal });
      }
    }
    if (!terms.renew || terms.atLeast > 0) await alignWithLast(locks, terms, signal);
    all.check();
    return all;
  } catch (error) {
    for (const lock of locks) lock.endRun("unstarted");
    await session.waitBriefly(all.discard());
    throw error;
  } finally {
    if (terms.signal) unwatch(terms.signal, forward);
  }
}

/** Applies atLeast and renew to the earlier locks, as if they had been granted with the last. */
async function alignWithLast(
  locks: readonly HeldLock[],
  terms: Terms,
  signal: AbortSignal,
): Promise<void> {
  for (const { lease } of locks.slice(0, -1)) {
    lease.autoRenew = terms.renew;
    lease.keepUntil = locks.at(-1)?.lease.keepUntil ?? 0;
    await lease.renew(terms.lease, signal);
  }
}

/** Implements MultiLock. */
export class HeldLocks implements MultiLock {
  readonly #signal: AbortSignal;
  /** Whether a method has thrown a failure to the user. */
  #reported = false;

  constructor(
    readonly locks: readonly HeldLock[],
    signal: AbortSignal,
  ) {
    this.#signal = signal;
  }

  get held(): boolean {
    return this.locks.every((lock) => lock.held);
  }

  get leaseLeft(): number {
    return this.locks.reduce((least, lock) => Math.min(least, lock.leaseLeft), Infinity);
  }

  get signal(): AbortSignal {
    void this.held; // ends an expired lock whose timer is late
    return this.#signal;
  }

  /** The error of the first lock that ended before its user released it. */
  get failure(): Error | undefined {
    const failures = this.locks.flatMap((lock) => lock.failure ?? []);
    return failures.find((failure) => failure === this.#signal.reason) ?? failures[0];
  }

  tokenFor(key: string): bigint {
    const lock = this.locks.find((candidate) => candidate.key === key);
    if (!lock) throw new RangeError(`the key ${quote(key)} is not one of the locked keys`);
    return lock.token;
  }

  check(): void {
    if (this.signal.aborted) throw this.#report(this.#signal.reason);
  }

  renew(lease?: number, options?: CallOptions): Promise<void> {
    return this.#forEach((lock) => lock.renew(lease, options));
  }

  release(): Promise<void> {
    return this.#forEach((lock) => lock.release());
  }

  detach(): void {
    for (const lock of this.locks) lock.detach();
  }

  // "await using" reads this property at the declaration, so the read marks the start of a block.
  get [Symbol.asyncDispose](): () => Promise<void> {
    this.enter();
    return async () => {
      await this.discard();
      if (this.failure && !this.#reported) throw this.#report(this.failure);
    };
  }

  enter(): void {
    for (const lock of this.locks) lock.enter();
  }

  beginRun(): void {
    for (const lock of this.locks) lock.beginRun();
  }

  /** A job that has lost one of its locks has failed on all keys. */
  endRun(outcome: Outcome): void {
    const lost = !this.held && this.failure !== undefined;
    for (const lock of this.locks) lock.endRun(lost ? "failed" : outcome);
  }

  handOut(atMost: number): void {
    for (const lock of this.locks) lock.handOut(atMost);
  }

  discard(): Promise<void> {
    return this.#forEach((lock) => lock.discard());
  }

  /** Runs an action on all locks concurrently, and waits for all even if one fails. */
  async #forEach(action: (lock: HeldLock) => Promise<void>): Promise<void> {
    for (const result of await Promise.allSettled(this.locks.map(action))) {
      if (result.status === "rejected") throw this.#report(result.reason);
    }
  }

  /** Returns the error to throw. A loss matters more than any other. */
  #report(error: unknown): unknown {
    this.#reported ||= this.failure !== undefined;
    return this.failure ?? error;
  }
}
