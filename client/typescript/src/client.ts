import { acquire } from "./core/acquire.js";
import { Core } from "./core/core.js";
import type { HeldLock } from "./core/lock.js";
import { acquireMembers } from "./core/members.js";
import { declareJob } from "./core/monitor.js";
import { acquireAll, type HeldLocks } from "./core/multilock.js";
import { askRank, type Standing } from "./core/rank.js";
import { type Outcome, Release } from "./core/release.js";
import { Repeatable, refusal } from "./core/repeatable.js";
import type { Runtime } from "./core/runtime.js";
import type { Session } from "./core/session.js";
import { codeOf, formatTime, type Reply, type Request } from "./core/wire.js";
import { ClientClosedError, LockTimeoutError } from "./errors.js";
import { checkCallback, settleResult } from "./input/callback.js";
import { readEnvironment } from "./input/environment.js";
import { isPool, parseMembers } from "./input/members.js";
import { nameInId } from "./input/name.js";
import { parseSettings, type Source } from "./input/settings.js";
import { acquireTerms, callSignal, requestTerms, type Terms, tryTerms } from "./input/terms.js";
import { checkKey, positiveTime, sortedKeys, wireToken } from "./input/values.js";
import { withJson } from "./json.js";
import { NodeRuntime } from "./node/runtime.js";
import type {
  CallOptions,
  ClientOptions,
  Holder,
  KeyStatus,
  Keys,
  LockFrom,
  LockHandle,
  LockOf,
  LockOptions,
  Pool,
  RequestOptions,
} from "./types.js";

type NewClient = (options: ClientOptions) => LockClient;

/** @internal The installed fakes by their addresses. The last makes the clients of `fromEnv`. */
export const installedFakes = new Map<string, NewClient>();

function installedFake(): NewClient | undefined {
  return installedFakes.size > 0 ? [...installedFakes.values()].at(-1) : undefined;
}

/**
 * A client of one lock server or cluster. One is enough for a process.
 *
 * A pending call keeps the process running, and an idle client does not. Every call can reject with
 * `LockUnavailableError`, `LockRefusedError`, `ClientClosedError` or the reason of its signal.
 *
 * A lock from `acquire` does not keep the process running, but the callback of `request` does. Node
 * cannot exit during a dial, so a silent host can delay the exit by `dialTimeout`. Without `close`,
 * the locks depend on how the process ends:
 *
 * - The event loop is empty. A plain lock is released, with retries for 5 seconds. A running block
 *   has its signal aborted. Its lock is released if the block then ends, and expires otherwise.
 * - `process.exit()` or an uncaught exception. A plain lock gets one release, which can be lost,
 *   for example if a TLS connection has already written in that turn of the event loop. A block's
 *   lock expires, because a write or a child process of the block may still run.
 * - A signal without a handler. All locks expire.
 */
export class LockClient implements AsyncDisposable {
  /** The name under which others see this client, such as `nightly-sync@web3`. */
  readonly name: string;
  readonly #ownCore: Core;
  /** The options for a fake, if `fromEnv` has made this client for a real server. */
  #optionsForFake: ClientOptions | undefined;
  /** Each fake gets a core of its own, so a lock that is held stays with its server. */
  readonly #fakeCores = new Map<NewClient, Core>();

  /**
   * Creates a client, which connects in the background.
   *
   * @param addresses All nodes of one cluster, as an array or separated by commas. An address is
   * `host:port`, a bare host (port 7301), or `unix/` followed by the path of a socket.
   * @throws TypeError or RangeError if an address or an option is invalid.
   */
  constructor(addresses: string | readonly string[], options?: ClientOptions);
  /** @internal */
  constructor(
    addresses: string | readonly string[],
    options: ClientOptions,
    runtime?: Runtime,
    source?: Source,
  );
  constructor(
    addresses: string | readonly string[],
    options: ClientOptions = {},
    runtime?: Runtime,
    source?: Source,
  ) {
    const settings = parseSettings(addresses, options, source);
    this.name = nameInId(settings.id);
    const { tls, dialTimeout, onlyLoopback } = settings;
    this.#ownCore = new Core(settings, runtime ?? new NodeRuntime(tls, dialTimeout, onlyLoopback));
  }

  /**
   * Creates a client from `LOCK_ADDR` (default `127.0.0.1:7301`), `LOCK_NAME`, `LOCK_ACCESS_TOKEN`,
   * `LOCK_ACCESS_TOKEN_FILE`, `LOCK_TLS`, `LOCK_TLS_CA`, `LOCK_TLS_CA_DATA`, `LOCK_TLS_CERT`,
   * `LOCK_TLS_KEY` and `LOCK_TLS_SERVER_NAME`. Options override the variables.
   *
   * @throws TypeError if a variable is invalid, or if other users can write a secret's file.
   */
  static fromEnv(options: ClientOptions = {}): LockClient {
    // A test must not reach a real server, whatever variables it has loaded since.
    const fake = installedFake();
    if (fake) return fake(options);
    const { addresses, options: merged, source } = readEnvironment(process.env, options);
    const client = new LockClient(addresses, merged, undefined, source);
    client.#optionsForFake = { ...options, name: merged.name };
    return client;
  }

  /** The core for a new call. A test may have installed a fake since the client was made. */
  get #core(): Core {
    const fake = installedFake();
    const open = this.#ownCore.session.state === "open";
    if (!fake || !this.#optionsForFake || !open) return this.#ownCore;

    const core = this.#fakeCores.get(fake) ?? fake(this.#optionsForFake).#ownCore;
    this.#fakeCores.set(fake, core);
    return core;
  }

  get #session(): Session {
    return this.#core.session;
  }

  /**
   * Acquires a key, runs the callback, and releases the lock, as `navigator.locks.request` does.
   *
   * It returns the callback's result or passes on its error. It rejects with `LockLostError` if the
   * lock was lost meanwhile, unless the callback threw an unrelated error. If the acquire fails,
   * the callback does not run. See {@link acquire}.
   *
   * The callback must await what it starts, or return a collection of nothing but promises. A
   * returned stream or Observable runs without the lock. A generator is refused with a `TypeError`.
   *
   * For an array, set or map of promises, the lock lasts until all have settled, and the call fails
   * if one has failed. `null` and `undefined` may stand for skipped items. At the first other value
   * the client stops looking, and awaits nothing.
   *
   * A release that gets no reply is only logged, here and after `await using`.
   */
  request<K extends Keys, T>(key: K, callback: (lock: LockOf<K>) => T): Promise<Awaited<T>>;
  /** Runs the callback under any free key of a pool. The lock's `key` says which it is. */
  request<P extends Pool, T>(pool: P, callback: (lock: LockFrom<P>) => T): Promise<Awaited<T>>;
  /** Runs the callback under any free key of a pool, with the given options. */
  request<P extends Pool, T>(
    pool: P,
    options: LockOptions & { ifAvailable?: false | undefined },
    callback: (lock: LockFrom<P>) => T,
  ): Promise<Awaited<T>>;
  /** With `ifAvailable`, the callback gets `null` if too few keys of the pool are free. */
  request<P extends Pool, T>(
    pool: P,
    options: RequestOptions,
    callback: (lock: LockFrom<P> | null) => T,
  ): Promise<Awaited<T>>;
  /** Runs the callback under a lock with the given options. */
  request<K extends Keys, T>(
    key: K,
    options: LockOptions & { ifAvailable?: false | undefined },
    callback: (lock: LockOf<K>) => T,
  ): Promise<Awaited<T>>;
  /** With `ifAvailable`, the callback gets `null` if the key is held. */
  request<K extends Keys, T>(
    key: K,
    options: RequestOptions,
    callback: (lock: LockOf<K> | null) => T,
  ): Promise<Awaited<T>>;
  async request(key: Keys | Pool, second: unknown, third?: unknown): Promise<unknown> {
    const callback = checkCallback(third === undefined ? second : third);
    const session = this.#session;
    const lock = await this.#acquire(key, requestTerms, third === undefined ? undefined : second);
    if (!lock) return settleResult(callback(null));
    let result: unknown;
    let outcome: Outcome = "failed";
    session.ref();
    lock.enter();
    lock.beginRun();
    try {
      lock.check(); // other promise jobs have run since the grant
      result = await settleResult(callback(lock));
      outcome = "ok";
    } catch (error) {
      throw lock.failure && isAbortBy(error, lock.failure) ? lock.failure : error;
    } finally {
      lock.endRun(outcome);
      await lock.discard();
      session.unref();
    }
    if (lock.failure) throw lock.failure;
    return result;
  }

  /** Waits for any free key of a pool. The lock's `key` says which it is. */
  acquire<P extends Pool>(pool: P, options?: LockOptions): Promise<LockFrom<P>>;
  /**
   * Waits for a key, and returns a lock that renews itself until it is released or lost. Locks are
   * not reentrant. An array acquires all its keys or none, in sorted order and within one wait.
   *
   * Rejects with `LockTimeoutError` if the wait ends first, and with `LockLostError` if a lease
   * ends before the call can return. A failed acquire holds nothing and leaves the queue.
   */
  acquire<K extends Keys>(key: K, options?: LockOptions): Promise<LockOf<K>>;
  acquire(key: Keys | Pool, options?: LockOptions): Promise<LockHandle | null> {
    return this.#acquire(key, acquireTerms, options);
  }

  /** Returns `null` if too few keys of the pool are free, or if other callers are ahead. */
  tryAcquire<P extends Pool>(
    pool: P,
    options?: Omit<LockOptions, "wait" | "holderLookup">,
  ): Promise<LockFrom<P> | null>;
  /** Like {@link acquire}, but returns `null` instead of waiting for a held key. */
  tryAcquire<K extends Keys>(
    key: K,
    options?: Omit<LockOptions, "wait" | "holderLookup">,
  ): Promise<LockOf<K> | null>;
  tryAcquire(key: Keys | Pool, options?: LockOptions): Promise<LockHandle | null> {
    return this.#acquire(key, tryTerms, options);
  }

  /** Returns the state of a key. It can change at any time, so use it only for monitoring. */
  async query(key: string, options?: CallOptions): Promise<KeyStatus> {
    const reply = await this.#ask("Q", key, "", options);
    if (reply.kind !== "Q") throw this.#session.refused(key, String(codeOf(reply)));
    const { token, leaseLeft, waiters } = reply;
    return withJson({ token: BigInt(token) || null, leaseLeft, waiters });
  }

  /** Returns the longest-standing holder of a key, or `null` if the key is free. */
  async holder(key: string, options?: CallOptions): Promise<Holder | null> {
    const reply = await this.#ask("W", key, "", options);
    if (reply.kind === "W") return reply.holder;
    throw this.#session.refused(key, String(codeOf(reply)));
  }

  /**
   * Sets the lease of another process's lock to end `lease` milliseconds from now. Rejects with
   * `LockNotHeldError` if the token does not hold the key. For your own lock, use `Lock.renew`.
   */
  async renew(
    key: string,
    token: bigint | string,
    lease: number,
    options?: CallOptions,
  ): Promise<void> {
    const digits = wireToken(token);
    const args = `${digits} ${formatTime(positiveTime("lease", lease))}`;
    this.#session.warnIfSeconds("lease", lease);
    const reply = await this.#ask("K", key, args, options);
    if (reply.kind === "E") throw refusal(this.#session, key, digits, reply.code);
  }

  /**
   * Releases another process's lock, with retries for 5 seconds. Rejects with `LockNotHeldError` if
   * the token does not hold the key. For your own lock, use `Lock.release`.
   */
  async release(key: string, token: bigint | string): Promise<void> {
    const digits = wireToken(token);
    const release = new Release(this.#session, checkKey(key), digits);
    this.#session.warnIfMisread(key);
    if (this.#session.state !== "open") throw new ClientClosedError();

    const leaseEnd = this.#core.locks.withToken(digits)?.lease.deadline ?? 0;
    await this.#session.call(release.send(leaseEnd));
  }

  /**
   * Cancels waiting acquires, aborts the signals of all locks, and closes the connections.
   *
   * A lock under a running `request` or `await using` is released when that block ends, and any
   * other at once. It waits at most 5 seconds for the blocks and the servers, and never rejects.
   * The locks that are left then expire.
   */
  async close(): Promise<void> {
    const installed = new Set(installedFakes.values());
    const closing = [this.#ownCore.close()];
    for (const [fake, core] of this.#fakeCores) {
      const closed = core.close();
      // The time of a closed fake stands still, so the 5 seconds would never end.
      if (installed.has(fake)) closing.push(closed);
    }
    await Promise.all(closing);
  }

  /** Closes the client at the end of `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** @internal Logs an error that no caller receives, even if the client has no logger. */
  alert(message: string): void {
    this.#session.settings.alert(message);
  }

  /** @internal Asks for the rank of a token among the holders of a key. */
  rank(key: string, token: bigint, signal: AbortSignal): Promise<Standing> {
    return this.#session.call(askRank(this.#session, key, token, signal));
  }

  /** @internal Waits by the client's clock, which a fake moves, or until the signal aborts. */
  sleep(time: number, signal: AbortSignal): Promise<void> {
    return this.#session.pause(time, signal);
  }

  async #acquire(
    key: Keys | Pool,
    parse: (options: unknown) => Terms,
    options: unknown,
  ): Promise<HeldLock | HeldLocks | null> {
    const session = this.#session;
    const terms = parse(options);
    session.warnIfSeconds("lease", terms.lease);
    session.warnIfSeconds("margin", terms.margin);
    session.warnIfSeconds("wait", terms.wait);
    session.warnIfSeconds("atLeast", terms.atLeast);
    session.warnIfSeconds("atMost", terms.atMost);
    session.beginCall();
    try {
      const job = terms.monitor > 0 ? keyOfJob(key) : undefined;
      const lock = await this.#startAcquire(key, terms, job);
      if (job) await declareJob(session, lock, job, terms);
      lock.handOut(terms.atMost);
      return lock;
    } catch (error) {
      if (terms.ifAvailable && error instanceof LockTimeoutError) return null;
      throw error;
    } finally {
      session.endCall();
    }
  }

  #startAcquire(key: Keys | Pool, terms: Terms, job?: string): Promise<HeldLock | HeldLocks> {
    const { locks } = this.#core;
    if (Array.isArray(key)) return acquireAll(locks, sortedKeys(key), terms, job);
    if (isPool(key)) return acquireMembers(locks, parseMembers(key), terms);
    return acquire(locks, checkKey(key), terms);
  }

  #ask(op: Request["op"], key: string, args: string, options?: CallOptions): Promise<Reply> {
    const request = new Repeatable(this.#session, op, checkKey(key), args, callSignal(options));
    this.#session.warnIfMisread(key);
    return this.#session.call(request.run());
  }
}

/** Returns the key that `monitor` declares. Other jobs may take the further keys of an array too. */
function keyOfJob(key: Keys | Pool): string | undefined {
  if (isPool(key)) throw new TypeError("a pool cannot be monitored; leave out monitor");
  return Array.isArray(key) ? key[0] : checkKey(key);
}

/** Reports whether an error is the AbortError in which Node's APIs wrap the reason of a signal. */
function isAbortBy(error: unknown, reason: Error): boolean {
  const { name, cause } = Object(error);
  return name === "AbortError" && cause === reason;
}
