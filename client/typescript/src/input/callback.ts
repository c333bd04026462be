// A block ends when its callback has returned and the result has settled.

import { isMap, isPromise, isSet } from "node:util/types";

/** Checks the callback of request. */
export function checkCallback(callback: unknown): (lock: unknown) => unknown {
  if (typeof callback !== "function") {
    throw new TypeError("the last argument must be a function: request(key, options, callback)");
  }
  if (Object(callback)[Symbol.toStringTag]?.endsWith?.("GeneratorFunction")) {
    throw refusal("be a generator function");
  }
  return callback as (lock: unknown) => unknown;
}

/**
 * Awaits a callback's result and returns it. If that is a collection of promises, as from
 * `items.map(async ...)`, it waits for all of them, and then rejects if one has failed.
 */
export async function settleResult(returned: unknown): Promise<unknown> {
  const result = await returned;
  if (typeof result !== "object" || result === null) return result;
  // This goes by the methods, because compilers imitate generators.
  if ("next" in result && "throw" in result && typeof result.throw === "function") {
    throw refusal("return a generator");
  }

  const errors: unknown[] = [];
  await settleWithin(result, new Set(), errors);
  if (errors.length > 0) throw errors[0];
  return result;
}

/** Awaits the promises of a collection and of their results, and collects the errors. */
async function settleWithin(value: unknown, seen: Set<unknown>, errors: unknown[]): Promise<void> {
  const settling = promisesOf(value)
    .filter((promise) => !seen.has(promise))
    .map((promise) => {
      seen.add(promise);
      return promise.then(
        (result) => settleWithin(result, seen, errors),
        (error) => errors.push(error),
      );
    });
  await Promise.all(settling);
}

/** Returns the promises in nested collections. The first other value shows that they are data. */
function promisesOf(result: unknown): Promise<unknown>[] {
  const found = new Set<unknown>();
  const hasOnlyPromises = (value: unknown): boolean => {
    if (found.has(value)) return true;
    found.add(value);
    if (!Array.isArray(value) && !isSet(value) && !isMap(value)) return isPromise(value);
    // An array that is indexed by ID may have millions of holes, which Object.values leaves out.
    const isSparse = Array.isArray(value) && !(0 in value);
    for (const member of isSparse ? Object.values(value) : value.values()) {
      const isSkipped = member === undefined || member === null; // map gives that for a skipped item.
      if (!isSkipped && !hasOnlyPromises(member)) return false;
    }
    return true;
  };
  return hasOnlyPromises(result) ? [...found].filter(isPromise) : [];
}

function refusal(mistake: string): TypeError {
  return new TypeError(
    `the callback must not ${mistake}, because its work would run after the release; ` +
      "iterate it inside the callback, or acquire the lock inside the generator with await using",
  );
}
