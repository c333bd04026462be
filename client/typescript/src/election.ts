/**
 * Leader election. The leader holds an exclusive lock, and the other candidates wait for it.
 *
 * @packageDocumentation
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { inspect } from "node:util";
import type { LockClient } from "./client.js";
import { unwatch, watch } from "./core/abort.js";
import { CANDIDATE_WAIT } from "./core/wire.js";
import { ClientClosedError, LockError, LockRefusedError } from "./errors.js";
import { settleResult } from "./input/callback.js";
import { checkMargin, DEFAULT_LEASE, maxMargin } from "./input/terms.js";
import { checkKey, checkNote, checkOptions, describe, positiveTime } from "./input/values.js";
import { clearTimeout, MAX_DELAY, setTimeout } from "./node/timers.js";
import { quote } from "./text.js";
import type { CallOptions, Holder, Lock } from "./types.js";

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
   * of at most 512 bytes, which {@link Election.leader} returns unchanged.
   */
  note?: string | undefined;
  /** The pause after an error. The default is 1,000. */
  interval?: number | undefined;
  /**
   * Receives the errors after which the candidate campaigns again, and all errors of `start`. It may
   * throw to end `run`.
   */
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

type Lead = (term: Term) => unknown;

/** How one attempt to lead has failed. */
interface Failure {
  readonly error: unknown;
  /** "own" is an error of `lead` during its term. After a "lasting" one, no attempt can succeed. */
  readonly kind: "own" | "passing" | "lasting";
}

/** The calls of `lead` and `onError` from which the current code descends. */
const callers = new AsyncLocalStorage<readonly { stop: AbortController; running: boolean }[]>();

/** The election for one key. Each call of {@link run} or {@link start} is a separate candidate. */
export class Election {
  readonly #locks: LockClient;
  readonly #key: string;
  readonly #lease: number;
  readonly #margin: number;
  readonly #note: string;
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
    checkOptions(options, ["lease", "margin", "interval", "onError", "note"]);
    if (typeof locks?.request !== "function") {
      throw new TypeError(`the first argument must be a LockClient, not ${describe(locks)}`);
    }
    if (options.onError !== undefined) checkFunction("onError", options.onError);
    this.#locks = locks;
    this.#key = checkKey(key);
    this.#lease = positiveTime("lease", options.lease ?? DEFAULT_LEASE);
    this.#margin = checkMargin(options.margin ?? maxMargin(this.#lease), this.#lease);
    this.#note = checkNote(options.note);
    this.#interval = Math.min(positiveTime("interval", options.interval ?? 1000), MAX_DELAY);
    this.#onError = options.onError;
  }

  /**
   * Campaigns, and calls `lead` during each term. It must end when the term's signal aborts.
   *
   * After a loss, an outage or another error that can pass, `run` pauses and campaigns again. It
   * resigns and ends after {@link stop}, or if `lead` returns or throws during its term. It rejects
   * with `ClientClosedError`, and with `LockRefusedError` for the key, the lease or the credentials.
   * If nothing awaits the result, use {@link start}.
   */
  async run(lead: (term: Term) => unknown): Promise<void> {
    checkFunction("the argument of run", lead);
    await this.#track(this.#campaign(lead));
  }

  /**
   * Like {@link run}, but in the background. If `lead` throws, the candidate gives up the key, reports
   * the error, pauses and campaigns again.
   *
   * Errors go to `onError`, or else to the client's logger, or else to the console. That includes a
   * refusal of the key, the lease or the credentials, after which the candidate leaves the election.
   */
  start(lead: (term: Term) => unknown): void {
    checkFunction("the argument of start", lead);
    void this.#track(this.#campaignInBackground(lead));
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

  /** Makes stop wait for a campaign. */
  #track(campaign: Promise<void>): Promise<void> {
    this.#running.add(campaign);
    return campaign.finally(() => this.#running.delete(campaign));
  }

  async #campaign(lead: Lead): Promise<void> {
    while (!this.#stop.signal.aborted) {
      const failure = await this.#attempt(lead);
      if (!failure) return;
      if (failure.kind !== "passing") throw failure.error;

      await this.#callBack(() => this.#onError?.(failure.error));
      await this.#pause();
    }
  }

  async #campaignInBackground(lead: Lead): Promise<void> {
    while (!this.#stop.signal.aborted) {
      const failure = await this.#attempt(lead);
      if (!failure) return;
      if (failure.kind === "lasting" && failure.error instanceof ClientClosedError) return;

      await this.#report(failure);
      if (failure.kind === "lasting") return;
      await this.#pause();
    }
  }

  /** Campaigns once, and serves the term. */
  async #attempt(lead: Lead): Promise<Failure | undefined> {
    const { signal } = this.#stop;
    const options = {
      lease: this.#lease,
      margin: this.#margin,
      note: this.#note,
      wait: CANDIDATE_WAIT,
      signal,
    };
    let failedWhileHeld: boolean | undefined;

    try {
      await this.#locks.request(this.#key, options, (lock) =>
        this.#callBack(() => serveTerm(lock, signal, lead)).catch((error) => {
          failedWhileHeld = lock.held;
          throw error;
        }),
      );
      return undefined;
    } catch (error) {
      if (signal.aborted && [error, Object(error).cause].includes(signal.reason)) return undefined;
      if (failedWhileHeld) return { error, kind: "own" };
      return { error, kind: canPass(error, failedWhileHeld === false) ? "passing" : "lasting" };
    }
  }

  /** Reports a failure in the background. It never rejects. */
  async #report({ error, kind }: Failure): Promise<void> {
    const event = kind === "lasting" ? "leaves the election" : "failed";
    const message = `the candidate for ${quote(this.#key)} ${event}: ${inspect(error)}`;
    if (!this.#onError) this.#locks.alert(message);

    await this.#callBack(() => this.#onError?.(error)).catch((failure) => {
      this.#locks.alert(`${message}\nonError failed too: ${inspect(failure)}`);
    });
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

async function serveTerm(lock: Lock, stop: AbortSignal, lead: Lead): Promise<void> {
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
    });
    await settleResult(result);
  } finally {
    unwatch(stop, end);
  }
}

/** Reports whether another attempt may do better. That includes unknown codes. */
function canPass(error: unknown, thrownAfterTerm: boolean): boolean {
  if (error instanceof ClientClosedError) return false;
  if (thrownAfterTerm) return true;
  if (error instanceof LockRefusedError) return !/^(bad-.*|denied|cert-revoked)$/.test(error.code);
  return error instanceof LockError;
}

function checkFunction(name: string, value: unknown): void {
  if (typeof value !== "function") {
    throw new TypeError(`${name} must be a function, not ${describe(value)}`);
  }
}
