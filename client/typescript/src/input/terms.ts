import { MAX_TIME } from "../core/wire.js";
import {
  checkBoolean,
  checkNote,
  checkNumber,
  checkOptions,
  describe,
  positiveTime,
  timeLimit,
} from "./values.js";

export const DEFAULT_LEASE = 30_000;
const MAX_LIMIT = 1_000_000;
const MIN_MONITOR = 1000;

const TRY_OPTIONS = [
  "lease",
  "margin",
  "signal",
  "mode",
  "limit",
  "renew",
  "atLeast",
  "atMost",
  "note",
  "monitor",
] as const;
const ACQUIRE_OPTIONS = [...TRY_OPTIONS, "wait", "holderLookup"] as const;
const REQUEST_OPTIONS = [...ACQUIRE_OPTIONS, "ifAvailable", "steal"] as const;

type Given = Partial<Record<(typeof REQUEST_OPTIONS)[number], unknown>>;

/** The checked options of an acquire. Infinity stands for no limit. */
export interface Terms {
  readonly lease: number;
  readonly margin: number;
  readonly wait: number;
  readonly limit: number;
  readonly renew: boolean;
  readonly atLeast: number;
  readonly atMost: number;
  readonly note: string;
  /** It is 0 unless the acquire declares a job. */
  readonly monitor: number;
  readonly holderLookup: boolean;
  readonly ifAvailable: boolean;
  readonly signal: AbortSignal | undefined;
}

export function acquireTerms(options: unknown): Terms {
  return parseTerms(checkOptions(options, ACQUIRE_OPTIONS), false);
}

export function tryTerms(options: unknown): Terms {
  return parseTerms(checkOptions(options, TRY_OPTIONS), true);
}

export function requestTerms(options: unknown): Terms {
  const given = checkOptions(options, REQUEST_OPTIONS);
  if (given.steal) {
    throw new TypeError("steal is not supported; an operator can run 'caddylock force-release'");
  }
  if (given.ifAvailable && given.wait !== undefined && given.wait !== 0) {
    throw new TypeError("ifAvailable does not wait; leave out either wait or ifAvailable");
  }
  return parseTerms(given, checkBoolean("ifAvailable", given.ifAvailable ?? false));
}

/** Returns the signal of CallOptions. */
export function callSignal(options: unknown): AbortSignal | undefined {
  return checkSignal(checkOptions(options, ["signal"]).signal);
}

function parseTerms(given: Given, ifAvailable: boolean): Terms {
  const { lease = DEFAULT_LEASE, wait = Infinity, renew = true, holderLookup = true } = given;
  const atLeast = given.atLeast === undefined ? 0 : positiveTime("atLeast", given.atLeast);
  const atMost = given.atMost === undefined ? Infinity : positiveTime("atMost", given.atMost);
  if (atLeast > atMost) {
    throw new RangeError(`atLeast (${atLeast}) must not exceed atMost (${atMost})`);
  }

  const length = positiveTime("lease", lease);
  return {
    lease: length,
    margin: given.margin === undefined ? 0 : checkMargin(given.margin, length),
    wait: ifAvailable ? 0 : timeLimit("wait", wait),
    limit: parseLimit(given),
    renew: checkBoolean("renew", renew),
    atLeast,
    atMost,
    note: checkNote(given.note),
    monitor: given.monitor === undefined ? 0 : checkMonitor(given.monitor),
    holderLookup: checkBoolean("holderLookup", holderLookup) && !ifAvailable,
    ifAvailable,
    signal: checkSignal(given.signal),
  };
}

/** Returns the longest margin of a lease. A third would leave no time between renewals. */
export function maxMargin(lease: number): number {
  return lease / 4;
}

export function checkMargin(given: unknown, lease: number): number {
  const margin = timeLimit("margin", given);
  if (margin <= Math.ceil(maxMargin(lease))) return margin;
  throw new RangeError(
    `margin (${margin}) must not exceed a quarter of the lease (${lease}); shorten the margin or lengthen the lease`,
  );
}

function checkMonitor(given: unknown): number {
  const time = checkNumber("monitor", given);
  if (time >= MIN_MONITOR && time <= MAX_TIME) return time;
  throw new RangeError(
    `monitor must be from ${MIN_MONITOR} to ${MAX_TIME} milliseconds, not ${time}`,
  );
}

function parseLimit({ mode, limit }: Given): number {
  if (mode !== undefined && mode !== "exclusive" && mode !== "shared") {
    throw new TypeError(`mode must be "exclusive" or "shared", not ${describe(mode)}`);
  }
  if (limit === undefined) return mode === "shared" ? Infinity : 1;
  if (typeof limit !== "number")
    throw new TypeError(`limit must be a number, not ${describe(limit)}`);
  if (!Number.isInteger(limit) || limit < 1 || limit > MAX_LIMIT) {
    throw new RangeError(
      `limit must be an integer from 1 to ${MAX_LIMIT}, not ${limit}; mode: "shared" has no limit`,
    );
  }
  if (mode === "exclusive" && limit > 1) {
    throw new TypeError(`an exclusive lock cannot have a limit of ${limit}; leave out mode`);
  }
  return limit;
}

// instanceof would reject the signals of other realms, which test frameworks create.
function checkSignal(signal: unknown): AbortSignal | undefined {
  if (signal === undefined || "throwIfAborted" in Object(signal)) return signal as AbortSignal;
  throw new TypeError("signal must be an AbortSignal, such as controller.signal");
}
