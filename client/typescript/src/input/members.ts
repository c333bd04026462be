import { checkKeys, checkOptions, describe } from "./values.js";

export const MAX_MEMBERS = 256;
const MAX_TAKE = 128;

/** The checked keys of a pool in the caller's order, and how many of them to take. */
export interface Members {
  readonly keys: readonly string[];
  readonly take: number;
  /** Whether the caller gets a Lock, and not a MultiLock. */
  readonly single: boolean;
  /** Stands for the key in errors and events. */
  readonly label: string;
}

export function isPool(key: unknown): boolean {
  return typeof key === "object" && key !== null && "any" in key;
}

export function parseMembers(pool: unknown): Members {
  const { any, take } = checkOptions(pool, ["any", "take"]);
  if (!Array.isArray(any)) {
    throw new TypeError(`any must be an array of keys, not ${describe(any)}`);
  }
  if (any.length > MAX_MEMBERS) {
    throw new RangeError(`the pool has ${any.length} members; list at most ${MAX_MEMBERS}`);
  }

  const keys = checkKeys(any);
  const single = take === undefined;
  const shown = keys.length <= 3 ? keys : [keys[0], "...", keys.at(-1)];
  return {
    keys,
    take: single ? 1 : checkTake(take, keys.length),
    single,
    label: `{${shown.join()}}`,
  };
}

function checkTake(take: unknown, members: number): number {
  if (typeof take !== "number") throw new TypeError(`take must be a number, not ${describe(take)}`);
  if (!Number.isInteger(take) || take < 1 || take > MAX_TAKE) {
    throw new RangeError(`take must be an integer from 1 to ${MAX_TAKE}, not ${take}`);
  }
  if (take > members) {
    throw new RangeError(`cannot take ${take} members of a pool of ${members}; list more keys`);
  }
  return take;
}
