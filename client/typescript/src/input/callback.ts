// A generator's body runs when someone iterates it, which would be after the release.

const ADVICE =
  "its body would run after the release; iterate it inside the callback, " +
  "or acquire the lock inside the generator with await using";

/** Checks the callback of request. */
export function checkCallback(callback: unknown): (lock: unknown) => unknown {
  if (typeof callback !== "function") {
    throw new TypeError("the last argument must be a function: request(key, options, callback)");
  }
  if (Object(callback)[Symbol.toStringTag]?.endsWith?.("GeneratorFunction")) {
    throw new TypeError(`the callback must not be a generator function, because ${ADVICE}`);
  }
  return callback as (lock: unknown) => unknown;
}

/** Checks the callback's result. It goes by the methods, because compilers imitate generators. */
export function checkResult(result: unknown): unknown {
  const isObject = typeof result === "object" && result !== null;
  if (isObject && "next" in result && "throw" in result && typeof result.throw === "function") {
    throw new TypeError(`the callback must not return a generator, because ${ADVICE}`);
  }
  return result;
}
