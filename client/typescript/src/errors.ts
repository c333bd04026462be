import { jsonFields } from "./json.js";
import { REFUSALS } from "./refusals.js";
import { describeHolder, messageOf, quote } from "./text.js";
import type { Holder } from "./types.js";

/** The base of this package's errors. Bad arguments cause a `TypeError` or `RangeError` instead. */
export class LockError extends Error {
  override name = "LockError";

  /** Returns the error's fields with tokens as strings, because JSON has no `bigint`. */
  toJSON(): unknown {
    return jsonFields({ ...this, message: this.message });
  }
}

/** The key was not granted within the wait. The acquire holds nothing and has left the queue. */
export class LockTimeoutError extends LockError {
  override name = "LockTimeoutError";

  constructor(
    /** The key that was not granted. */
    readonly key: string,
    /** The holder or waiter that blocked the key afterwards, or `null` if it is unknown. */
    readonly holder: Holder | null = null,
    hint?: string,
  ) {
    const detail = holder ? `: ${describeHolder(holder)}` : "";
    super(`${quote(key)} was not granted within the wait${hint ? ` (${hint})` : ""}${detail}`);
  }
}

/**
 * The reasons for which a lock is lost. The set is open: a later release may add reasons, so give a
 * switch a default that treats the lock as lost.
 */
export const LossReason = {
  /** The lease ended by the client's clock. */
  LeaseOver: "expired",
  /** The server says that the key is free. */
  NotHeld: "not-held",
  /** The server says that another token holds the key. */
  Taken: "taken",
  /** The time of the option `atMost` has passed. */
  HeldTooLong: "held-too-long",
  /** Another process that was restored from the same snapshot has the lock. */
  Copied: "copied",
} as const;

/** Why a lock was lost. A later release may add members to this union. */
export type LossReason = (typeof LossReason)[keyof typeof LossReason];

const LOSSES: Record<LossReason, string> = {
  expired: "the lease ran out",
  "not-held": "the lease ran out at the server, or the lock was released there",
  taken: "another token holds the key",
  "held-too-long": "it reached the time of atMost",
  copied: "a copy of this process has the lock",
};

/**
 * A lock ended before its release. This is a normal event: stop the work, and retry it later. If
 * the lease ran out, `cause` is the last failure of the renewals.
 */
export class LockLostError extends LockError {
  override name = "LockLostError";

  constructor(
    /** The key of the lock. */
    readonly key: string,
    /** The fencing token of the lock. */
    readonly token: bigint,
    /** Why the lock was lost. */
    readonly reason: LossReason,
    { cause, hint }: { cause?: unknown; hint?: string | undefined } = {},
  ) {
    const detail = `${hint ? ` (${hint})` : ""}${cause ? `: ${messageOf(cause)}` : ""}`;
    const message = `lock on ${quote(key)} (token ${token}) lost: ${LOSSES[reason]}${detail}`;
    super(message, cause ? { cause } : {});
  }
}

/** The token passed to `LockClient.release` or `LockClient.renew` does not hold the key. */
export class LockNotHeldError extends LockError {
  override name = "LockNotHeldError";

  constructor(
    /** The key of the call. */
    readonly key: string,
    /** The token of the call. */
    readonly token: bigint,
    /** `not-held` if the key is free, or `taken` if another token holds it. */
    readonly code: "not-held" | "taken",
  ) {
    super(`${quote(key)} is not held by token ${token}: ${LOSSES[code]}`);
  }
}

/** The lock was already released or detached. */
export class LockReleasedError extends LockError {
  override name = "LockReleasedError";

  constructor(
    /** The key of the lock. */
    readonly key: string,
  ) {
    super(`the lock on ${quote(key)} was released or detached`);
  }
}

/** A limit or an access rule forbids the request. The server changed nothing. */
export class LockRefusedError extends LockError {
  override name = "LockRefusedError";

  constructor(
    /** The key of the request, or `null` if the server refused the client itself. */
    readonly key: string | null,
    /** The protocol's error code, such as `denied`. */
    readonly code: string,
    detail = REFUSALS.get(code),
  ) {
    const subject = key === null ? "this client" : `the request for ${quote(key)}`;
    super(`the lock server refused ${subject}${detail ? `: ${detail}` : ""} (${code})`);
  }
}

/** No active server was reachable. */
export class LockUnavailableError extends LockError {
  override name = "LockUnavailableError";

  constructor(
    /** The last failure of each address. */
    readonly failures: ReadonlyMap<string, Error>,
    advice = "",
  ) {
    const lines = [...failures].map(([address, error]) => `${address}: ${error.message}`);
    super(`no lock server available: ${lines.join("; ")}${advice}`);
  }
}

/**
 * Five grants in a row ran out before a server confirmed them. The acquire holds nothing. The lease,
 * less its margin, must cover two round trips.
 */
export class LeaseTooShortError extends LockError {
  override name = "LeaseTooShortError";

  constructor(
    /** The key that was not acquired. */
    readonly key: string,
    detail: string,
  ) {
    super(`${quote(key)} was not acquired: ${detail}`);
  }
}

/** The client was closed before or during the call. */
export class ClientClosedError extends LockError {
  override name = "ClientClosedError";

  constructor() {
    super("the lock client is closed");
  }
}
