// What an election and a spread have in common: the options, one attempt, the reports and the stop.

import { AsyncLocalStorage } from "node:async_hooks";
import { inspect } from "node:util";
import type { LockClient } from "../client.js";
import { unwatch, watch } from "../core/abort.js";
import { CANDIDATE_WAIT } from "../core/wire.js";
import { ClientClosedError, LockError, LockRefusedError } from "../errors.js";
import { settleResult } from "../input/callback.js";
import { checkMargin, DEFAULT_LEASE, maxMargin } from "../input/terms.js";
import { checkFunction, checkNote, checkOptions, describe, positiveTime } from "../input/values.js";
import { clearTimeout, MAX_DELAY, setTimeout } from "../node/timers.js";
import type { Lock, LockMode } from "../types.js";

/** The settings of an election. Times are in milliseconds. */
export interface ElectionOptions {
  /** The longest time for which a crashed leader stays in office. The default is 30,000. */
  lease?: number | undefined;
  /**
   * How long before the end of its lease a leader that cannot renew is told to stop. The default and
   * the maximum are a quarter of the lease.
   */
  margin?: number | undefined;
  /**
   * Tells the followers about this candidate while it leads, for example its address. It is one line
   * of at most 512 bytes, which `Election.leader` returns unchanged.
   */
  note?: string | undefined;
  /** The pause after an error, and between the polls of a spread. The default is 1,000. */
  interval?: number | undefined;
  /**
   * Receives the errors after which the candidate campaigns again, and all errors of `start`. It may
   * throw to end `run`. An election passes only the error, so any second parameter will do.
   */
  // biome-ignore lint/suspicious/noExplicitAny: only any admits both Sentry's hint and a spread's key
  onError?: ((error: unknown, unused?: any) => unknown) | undefined;
}

/** The settings of a spread. Those of an election apply to each key. */
export interface SpreadOptions extends ElectionOptions {
  /**
   * Receives the errors that the replica outlives, and the refusal that ends a `start`. An error of
   * the work, or about work that hangs, is followed by its key. It may throw to end `run`.
   */
  onError?: ((error: unknown, key?: string) => unknown) | undefined;
}

/** One period of leadership. */
export interface Term {
  /** The fencing token, which is greater than the token of every earlier term. */
  readonly token: bigint;
  /** Aborts when the work must stop: after a loss, a `stop` or the client's `close`. */
  readonly signal: AbortSignal;
  /** Whether the work may go on. Unlike the signal, it also works in a blocked event loop. */
  readonly held: boolean;
  /**
   * Throws like `Lock.check` if the term's lock has ended, as after a loss. A handover or a `stop`
   * does not make it throw, because the key stays held until the work ends. So test `held` before a
   * batch, and call this before each step of the batch.
   */
  checkLock(): void;
}

/** How one attempt to lead has failed. */
export interface Failure {
  readonly error: unknown;
  /** "own" is an error of the work during its term. After a "lasting" one, no attempt can succeed. */
  readonly kind: "own" | "passing" | "lasting";
}

/** The calls of the user's work and of `onError` from which the current code descends. */
const callers = new AsyncLocalStorage<readonly { stop: AbortController; running: boolean }[]>();

/** The campaigns that one election or spread has begun. They share its options and its stop. */
export class Campaigns {
  readonly interval: number;
  readonly onError: SpreadOptions["onError"];
  readonly #lease: number;
  readonly #margin: number;
  readonly #note: string;
  readonly #stop = new AbortController();
  readonly #running = new Set<Promise<void>>();

  constructor(
    readonly locks: LockClient,
    options: ElectionOptions,
  ) {
    checkOptions(options, ["lease", "margin", "interval", "onError", "note"]);
    if (typeof locks?.request !== "function") {
      throw new TypeError(`the first argument must be a LockClient, not ${describe(locks)}`);
    }
    if (options.onError !== undefined) checkFunction("onError", options.onError);
    this.#lease = positiveTime("lease", options.lease ?? DEFAULT_LEASE);
    this.#margin = checkMargin(options.margin ?? maxMargin(this.#lease), this.#lease);
    this.#note = checkNote(options.note);
    this.interval = Math.min(positiveTime("interval", options.interval ?? 1000), MAX_DELAY);
    this.onError = options.onError;
  }

  get stopped(): AbortSignal {
    return this.#stop.signal;
  }

  /** Aborts `stopped`, and waits for all campaigns unless one of them is the caller. */
  async stop(): Promise<void> {
    this.#stop.abort();
    if (callers.getStore()?.some(({ stop, running }) => running && stop === this.#stop)) return;
    await Promise.allSettled(this.#running);
  }

  /** Makes stop wait for a campaign. */
  track(campaign: Promise<void>): Promise<void> {
    this.#running.add(campaign);
    return campaign.finally(() => this.#running.delete(campaign));
  }

  /** Waits as a candidate, and serves one term. An end that the signal has caused is no failure. */
  async attempt(
    wanted: string | { readonly any: readonly string[] },
    signal: AbortSignal,
    serve: (lock: Lock) => Promise<unknown>,
    mode: LockMode = "exclusive",
  ): Promise<Failure | undefined> {
    const options = {
      lease: this.#lease,
      margin: this.#margin,
      note: this.#note,
      wait: CANDIDATE_WAIT,
      mode,
      signal,
    };
    let failedWhileHeld: boolean | undefined;

    try {
      // The overloads take no union, but both a key and a pool without take give one Lock.
      await this.locks.request(wanted as string, options, (lock) =>
        serve(lock).catch((error) => {
          failedWhileHeld = lock.held;
          throw error;
        }),
      );
      return undefined;
    } catch (error) {
      if (isCausedBy(error, signal)) return undefined;
      if (failedWhileHeld) return { error, kind: "own" };
      return { error, kind: canPass(error, failedWhileHeld === false) ? "passing" : "lasting" };
    }
  }

  /** Passes an error to onError, or else logs it after the given words. It never rejects. */
  async report(event: string, error: unknown, key?: string): Promise<void> {
    const message = `${event}: ${inspect(error)}`;
    if (!this.onError) this.locks.alert(message);

    await this.callOnError(error, key).catch((failure) => {
      this.locks.alert(`${message}\nonError failed too: ${inspect(failure)}`);
    });
  }

  /** Passes an error to onError, if there is one. It rejects if onError throws. */
  callOnError(error: unknown, key?: string): Promise<unknown> {
    // A handler such as console.error would print an argument that is undefined.
    return this.callBack(() => (key ? this.onError?.(error, key) : this.onError?.(error)));
  }

  /** Runs the user's code so that a stop from within it knows that it would wait for itself. */
  async callBack(callback: () => unknown): Promise<unknown> {
    const caller = { stop: this.#stop, running: true };
    const outer = callers.getStore()?.filter(({ running }) => running) ?? [];
    try {
      return await callers.run([...outer, caller], callback);
    } finally {
      caller.running = false;
    }
  }

  /** Waits for one interval of real time, or until the signal aborts. */
  pause(signal: AbortSignal): Promise<void> {
    if (signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = () => {
        clearTimeout(timer);
        unwatch(signal, wake);
        resolve();
      };
      const timer = setTimeout(wake, this.interval);
      watch(signal, wake);
    });
  }
}

/** Calls lead with the term of a lock, which also ends when stop aborts. */
export async function serveTerm(
  lock: Lock,
  stop: AbortSignal,
  lead: (term: Term) => unknown,
): Promise<void> {
  stop.throwIfAborted();
  const ended = new AbortController();
  const end = () => ended.abort(stop.aborted ? stop.reason : lock.signal.reason);
  lock.signal.addEventListener("abort", end);
  watch(stop, end);
  try {
    const result = lead({
      token: lock.token,
      signal: ended.signal,
      get held() {
        return lock.held && !stop.aborted;
      },
      checkLock: () => lock.check(),
    });
    await settleResult(result);
  } finally {
    unwatch(stop, end);
  }
}

/** Reports whether an error is the reason of an aborted signal, or wraps it as Node's APIs do. */
export function isCausedBy(error: unknown, signal: AbortSignal): boolean {
  return signal.aborted && [error, Object(error).cause].includes(signal.reason);
}

/** Reports whether another attempt may do better. That includes unknown codes. */
export function canPass(error: unknown, thrownAfterTerm: boolean): boolean {
  if (error instanceof ClientClosedError) return false;
  if (thrownAfterTerm) return true;
  if (error instanceof LockRefusedError) return !/^(bad-.*|denied|cert-revoked)$/.test(error.code);
  return error instanceof LockError;
}
