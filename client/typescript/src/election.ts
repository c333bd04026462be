/**
 * Leader election. The leader holds an exclusive lock, and the other candidates wait for it.
 *
 * @packageDocumentation
 */

import { AsyncLocalStorage } from "node:async_hooks";
import type { LockClient } from "./client.js";
import { unwatch, watch } from "./core/abort.js";
import { ClientClosedError, LockError, LockRefusedError } from "./errors.js";
import { checkKey, checkOptions, describe, positiveTime } from "./input/values.js";
import { clearTimeout, MAX_DELAY, setTimeout } from "./node/timers.js";
import type { CallOptions, Holder, Lock } from "./types.js";

/** The settings of an election. Times are in milliseconds. */
export interface ElectionOptions {
  /** The longest time for which a crashed leader stays in office. The default is 30,000. */
  lease?: number | undefined;
  /** The pause after an error. The default is 1,000. */
  interval?: number | undefined;
  /** Receives the errors after which the candidate campaigns again. It may throw to end `run`. */
  onError?: ((error: unknown) => unknown) | undefined;
}

/** One period of leadership. */
export interface Term {
  /** The fencing token, which is greater than the token of every earlier term. */
  readonly token: bigint;
  /** Aborts when the work must stop: after a loss, a `stop` or the client's `close`. */
  readonly signal: AbortSignal;
  /** Whether the work may go on. Unlike the signal, it also works in a blocked event loop. */
  readonly held: boolean;
}

/** The calls of `lead` and `onError` from which the current code descends. */
const callers = new AsyncLocalStorage<readonly { stop: AbortController; running: boolean }[]>();

/** The election for one key. Each call of {@link run} is a separate candidate. */
export class Election {
  readonly #locks: LockClient;
  readonly #key: string;
  readonly #lease: number;
  readonly #interval: number;
  readonly #onError: ElectionOptions["onError"];
  readonly #stop = new AbortController();
  readonly #running = new Set<Promise<void>>();

  /**
   * Creates the election, without contacting a server.
   *
   * @throws TypeError or RangeError if the key or an option is invalid.
   */
  constructor(locks: LockClient, key: string, options: ElectionOptions = {}) {
    checkOptions(options, ["lease", "interval", "onError"]);
    if (typeof locks?.request !== "function") {
      throw new TypeError(`the first argument must be a LockClient, not ${describe(locks)}`);
    }
    if (options.onError !== undefined) checkFunction("onError", options.onError);
    this.#locks = locks;
    this.#key = checkKey(key);
    this.#lease = positiveTime("lease", options.lease ?? 30_000);
    this.#interval = Math.min(positiveTime("interval", options.interval ?? 1000), MAX_DELAY);
    this.#onError = options.onError;
  }

  /**
   * Campaigns, and calls `lead` during each term. It must end when the term's signal aborts.
   *
   * After a loss, an outage or another error that can pass, `run` pauses and campaigns again. It
   * resigns and ends after {@link stop}, or if `lead` returns or throws during its term. It rejects
   * with `ClientClosedError`, and with `LockRefusedError` for the key, the lease or the credentials.
   */
  async run(lead: (term: Term) => unknown): Promise<void> {
    checkFunction("the argument of run", lead);
    const campaign = this.#campaign(lead);
    this.#running.add(campaign);
    await campaign.finally(() => this.#running.delete(campaign));
  }

  /**
   * Leaves the election for good: aborts the term's signal, waits until `lead` has ended, and
   * resigns. It never rejects. Called from `lead` or `onError`, it does not wait.
   */
  async stop(): Promise<void> {
    this.#stop.abort();
    if (callers.getStore()?.some(({ stop, running }) => running && stop === this.#stop)) return;
    await Promise.allSettled(this.#running);
  }

  /** Returns the current leader, or `null`. The answer may be outdated when it arrives. */
  leader(options?: CallOptions): Promise<Holder | null> {
    return this.#locks.holder(this.#key, options);
  }

  async #campaign(lead: (term: Term) => unknown): Promise<void> {
    while (!this.#stop.signal.aborted && (await this.#failed(lead))) await this.#pause();
  }

  /** Campaigns once, and reports whether that ended with an error that can pass. */
  async #failed(lead: (term: Term) => unknown): Promise<boolean> {
    const { signal } = this.#stop;
    let failedWhileHeld: boolean | undefined;
    try {
      await this.#locks.request(this.#key, { lease: this.#lease, signal }, (lock) =>
        this.#callBack(() => serveTerm(lock, signal, lead)).catch((error) => {
          failedWhileHeld = lock.held;
          throw error;
        }),
      );
      return false;
    } catch (error) {
      if (signal.aborted && [error, Object(error).cause].includes(signal.reason)) return false;
      if (!canPass(error, failedWhileHeld)) throw error;
      await this.#callBack(() => this.#onError?.(error));
      return true;
    }
  }

  /** Runs the user's code so that a stop from within it knows that it would wait for itself. */
  async #callBack(callback: () => unknown): Promise<unknown> {
    const caller = { stop: this.#stop, running: true };
    const outer = callers.getStore()?.filter(({ running }) => running) ?? [];
    try {
      return await callers.run([...outer, caller], callback);
    } finally {
      caller.running = false;
    }
  }

  #pause(): Promise<void> {
    const { signal } = this.#stop;
    return new Promise((resolve) => {
      const wake = () => {
        clearTimeout(timer);
        unwatch(signal, wake);
        resolve();
      };
      const timer = setTimeout(wake, signal.aborted ? 0 : this.#interval);
      watch(signal, wake);
    });
  }
}

async function serveTerm(lock: Lock, stop: AbortSignal, lead: (term: Term) => unknown) {
  stop.throwIfAborted();
  const ended = new AbortController();
  const end = () => ended.abort(stop.aborted ? stop.reason : lock.signal.reason);
  lock.signal.addEventListener("abort", end);
  watch(stop, end);
  try {
    return await lead({
      token: lock.token,
      signal: ended.signal,
      get held() {
        return lock.held && !stop.aborted;
      },
    });
  } finally {
    unwatch(stop, end);
  }
}

/** Reports whether another attempt may do better. That includes unknown codes. */
function canPass(error: unknown, failedWhileHeld: boolean | undefined): boolean {
  if (error instanceof ClientClosedError) return false;
  if (failedWhileHeld !== undefined) return !failedWhileHeld;
  if (error instanceof LockRefusedError) return !/^(bad-.*|denied|cert-revoked)$/.test(error.code);
  return error instanceof LockError;
}

function checkFunction(name: string, value: unknown): void {
  if (typeof value !== "function") {
    throw new TypeError(`${name} must be a function, not ${describe(value)}`);
  }
}
