/// <reference lib="esnext.disposable" preserve="true" />

/** Receives the client's messages. `console` and most logging libraries fit. */
export interface Logger {
  /** Receives new connections and the releases of unwanted grants. */
  debug?(message: string): void;
  /** Receives lost connections and changes of the active node. */
  info?(message: string): void;
  /** Receives lost locks, failed cleanups and doubtful settings. */
  warn(message: string): void;
}

/**
 * TLS settings. `ca`, `cert` and `key` are PEM data, as in `node:tls`. The files are read for each
 * new connection, so their renewal needs no restart.
 */
export interface TlsOptions {
  /**
   * The CA certificates to trust instead of Node's. An intermediate CA without its root needs Node
   * 20.18 or 22.9. `NODE_TLS_REJECT_UNAUTHORIZED` has no effect.
   */
  ca?: string | Uint8Array | readonly (string | Uint8Array)[] | undefined;
  /** The client certificate. */
  cert?: string | Uint8Array | undefined;
  /** The private key of the client certificate. */
  key?: string | Uint8Array | undefined;
  /** The path of a PEM file, instead of `ca`. */
  caFile?: string | undefined;
  /** The path of a PEM file, instead of `cert`. */
  certFile?: string | undefined;
  /** The path of a PEM file that other users cannot write, instead of `key`. */
  keyFile?: string | undefined;
  /** Decrypts the private key. */
  passphrase?: string | undefined;
  /** The name in the server's certificate. The default is the host of the address. */
  servername?: string | undefined;
}

/** What a {@link LockEvent} measures. Later releases may add kinds. */
export type LockEventKind = "acquire" | "renew" | "hold" | "release";

/** A finished step in the life of a lock. Exactly one `hold` follows each successful `acquire`. */
export interface LockEvent {
  /** `acquire` includes the wait, and `hold` lasts from the grant to the end of the lock. */
  readonly kind: LockEventKind;
  /** The key. An acquire of several keys has events for each. */
  readonly key: string;
  /** The fencing token, or `null` for a failed acquire. */
  readonly token: bigint | null;
  /** When the step began, in milliseconds since 1970. */
  readonly start: number;
  /** How many milliseconds the step took. */
  readonly duration: number;
  /** `undefined` if the step succeeded. A `hold` has an error only if the lock was lost. */
  readonly error: unknown;
  /** `true` if `tryAcquire` or `ifAvailable` found the key held. Then `error` is not a failure. */
  readonly skipped?: boolean;
}

/**
 * Receives events, in the async context of the call that acquired. Its errors are only logged.
 * There is an {@link https://github.com/caddylock/caddylock/blob/main/client/typescript/examples/telemetry/hook.js | adapter for OpenTelemetry}.
 */
export type Hook = (event: LockEvent) => unknown;

/** The settings of a client. Times are in milliseconds. */
export interface ClientOptions {
  /**
   * Names the client for operators and other clients. The default is the script's name. Letters
   * outside ASCII give way to six digits of the name's hash.
   */
  name?: string | undefined;
  /** Turns TLS on or off. `true` trusts Node's CA certificates. */
  tls?: boolean | TlsOptions | undefined;
  /**
   * Authenticates the client for the server's access rules. Without TLS it goes only to the loopback
   * or a Unix socket, unless `tls` is `false`.
   */
  accessToken?: string | undefined;
  /** The path of a file with the access token. It is read for each new connection. */
  accessTokenFile?: string | undefined;
  /**
   * How long a call looks for a usable server. The default is 5,000. Unless you set it, an acquire
   * also waits for a server that grants nothing after a power cut, if its own wait covers that.
   */
  unavailableAfter?: number | undefined;
  /**
   * Limits the dial, the TLS handshake and the first reply together. The default is 5,000, or 8,000
   * if the lookup of the host's name is slow.
   */
  dialTimeout?: number | undefined;
  /** The time between pings, well below the server's `client_timeout`. The default is 5,000. */
  pingInterval?: number | undefined;
  /** How long a connection may be silent after a ping. The default is 5,000. */
  pingTimeout?: number | undefined;
  /** Receives messages. By default they are printed only with `NODE_DEBUG=caddylock`. */
  logger?: Logger | undefined;
  /** Receives events for metrics and traces. */
  hook?: Hook | undefined;
}

/** The options of a call that can be aborted. */
export interface CallOptions {
  /** Aborts the call, which rejects with the signal's reason. It never ends a granted lock. */
  signal?: AbortSignal | undefined;
}

/** Whether a lock tolerates other holders of its key. */
export type LockMode = "exclusive" | "shared";

/** The options of an acquire. Times are in milliseconds. */
export interface LockOptions extends CallOptions {
  /** How long the server keeps the lock without a renewal. The default is 30,000. */
  lease?: number | undefined;
  /**
   * Gives the work time to stop: a lock that could not be renewed is lost when only this much of its
   * lease is left. Renewals come earlier by the same time. The default is 0, and the maximum is a
   * quarter of the lease.
   */
  margin?: number | undefined;
  /** How long to wait for a held key. 0 does not wait. The default is `Infinity`. */
  wait?: number | undefined;
  /** `"shared"` tolerates other shared holders. The default is `"exclusive"`. */
  mode?: LockMode | undefined;
  /** Makes a semaphore that tolerates this many holders, itself included: 1 to 1,000,000. */
  limit?: number | undefined;
  /** `false` lets the lock expire unless you call {@link Lock.renew}. */
  renew?: boolean | undefined;
  /** Keeps the key locked for this long after the grant, even after a release or a crash. */
  atLeast?: number | undefined;
  /** Releases the key this long after the grant. The lock then counts as lost. */
  atMost?: number | undefined;
  /**
   * Tells others why the key is held, as {@link Holder.note}: one line of at most 512 bytes. Each
   * key of an array or a pool gets it.
   */
  note?: string | undefined;
  /**
   * Declares a job: the server raises an alert if the key is not granted for this long, or if a
   * callback of `request` fails. The minimum is 1,000. `caddylock unmonitor` retires the job.
   *
   * An array declares its first key, and a pool cannot be monitored. After the grant, the call waits
   * for the declaration for at most 5 seconds or a third of the lease. A failed declaration causes
   * only a warning for the client's `logger`.
   */
  monitor?: number | undefined;
  /** `false` saves the round trip that names the holder in a `LockTimeoutError`. */
  holderLookup?: boolean | undefined;
}

/** The options of `LockClient.request`. */
export interface RequestOptions extends LockOptions {
  /** `true` does not wait for a held key, and passes `null` to the callback instead. */
  ifAvailable?: boolean | undefined;
}

/** The members that {@link Lock} and {@link MultiLock} share. */
export interface LockHandle extends AsyncDisposable {
  /**
   * Aborts when the lock ends, with the error of {@link check} as its reason. It cannot abort while
   * the event loop is blocked, so call `check` after long synchronous work.
   */
  readonly signal: AbortSignal;
  /** Whether the lock is still held, by a clock that runs on while the machine sleeps. */
  readonly held: boolean;
  /** The milliseconds until the lease expires unless it is renewed, or 0 if the lock has ended. */
  readonly leaseLeft: number;
  /** Throws `LockLostError`, `LockReleasedError` or `ClientClosedError` if the lock has ended. */
  check(): void;
  /**
   * Sets the lease to end `lease` milliseconds from now, which may shorten it. Later renewals use
   * the new lease. The default is the current one. Rejects with the error of {@link check} if the
   * lock has ended. Until a server replies, the earlier of the old and the new end applies.
   */
  renew(lease?: number, options?: CallOptions): Promise<void>;
  /**
   * Ends the lock and releases it at the server. A second release does nothing.
   *
   * Rejects with `LockLostError` if the lock was lost. After 5 seconds without a server it rejects
   * with `LockUnavailableError` and continues in the background, so there is no need to retry.
   */
  release(): Promise<void>;
  /**
   * Ends the lock in this client without releasing it. Until the lease expires, another process can
   * pass the token to `LockClient.renew` or `LockClient.release`.
   */
  detach(): void;
  /**
   * Releases the lock at the end of `await using`. Rejects only if a loss or a close ended the lock
   * early, and no other method has thrown that error yet.
   */
  [Symbol.asyncDispose](): Promise<void>;
}

/** An acquired lock. It ends once, by being released, detached or lost. */
export interface Lock extends LockHandle {
  /** The locked key. */
  readonly key: string;
  /** The key, under the name that the Web Locks API uses. */
  readonly name: string;
  /** `"shared"` for a shared lock or a semaphore. */
  readonly mode: LockMode;
  /** The fencing token, which is greater than all earlier ones. JSON has it as a string. */
  readonly token: bigint;
}

/**
 * The locks of several keys. It ends as soon as one of them ends. Release it even after a loss,
 * because the other locks stay held to protect the work while it stops.
 */
export interface MultiLock extends LockHandle {
  /** The locks, sorted by key or in the order of a pool's list. */
  readonly locks: readonly Lock[];
  /** Returns the fencing token of one of the keys. */
  tokenFor(key: string): bigint;
}

/** One key, or several. */
export type Keys = string | readonly string[];

/** {@link Lock} for one key, and {@link MultiLock} for an array. */
export type LockOf<K extends Keys> = K extends string ? Lock : MultiLock;

/**
 * Any free one of several keys, such as the GPUs of a machine. Callers are served in order of
 * arrival, and hold nothing while they wait. The options of the call apply to each key.
 */
export interface Pool {
  /** Up to 256 keys. The server prefers those with the fewest holders, and equal ones take turns. */
  readonly any: readonly string[];
  /** Takes this many keys together, up to 128, as a {@link MultiLock}. */
  readonly take?: number | undefined;
}

/** {@link MultiLock} for a pool with `take`, and {@link Lock} for one without. */
export type LockFrom<P extends Pool> = P extends { take: number }
  ? MultiLock
  : P extends { any: unknown; take?: undefined }
    ? Lock
    : Lock | MultiLock;

/** The state of a key at the server. */
export interface KeyStatus {
  /** The greatest fencing token among the holders, or `null` if the key is free. */
  readonly token: bigint | null;
  /** Their longest remaining lease, in milliseconds. */
  readonly leaseLeft: number;
  /** How many acquires wait for the key. */
  readonly waiters: number;
}

/**
 * The longest-standing holder of a key. In a `LockTimeoutError` it is the first waiter instead, if
 * only that blocked a shared acquire. Then `token` is 0, `holders` is the number of waiters, and
 * `age` is the time in the queue.
 */
export interface Holder {
  /** The name that its client chose, such as `nightly-sync@web3`, or `null`. */
  readonly name: string | null;
  /** Its fencing token. */
  readonly token: bigint;
  /** The number of holders of the key, including this one. */
  readonly holders: number;
  /** The milliseconds since its grant. */
  readonly age: number;
  /** The note of its acquire, if it has one. */
  readonly note?: string;
}
