// A block ends when its callback has returned and the result has settled. A result that stands for
// later work would run that work without the lock. Promises are awaited, because they have an end.
// The other kinds are refused, because they may end only when the caller consumes them.

import { ChildProcess } from "node:child_process";
import { Writable } from "node:stream";
import { isMap, isPromise, isSet } from "node:util/types";
import { Worker } from "node:worker_threads";

interface LaterWork {
  readonly name: string;
  /** What the callback should do instead. */
  readonly advice: string;
  matches(value: object): boolean;
}

const ITERATE =
  "iterate it inside the callback, or acquire the lock inside the generator with await using";

// Most kinds go by their methods, because compilers and libraries have their own classes.
const LATER_WORK: readonly LaterWork[] = [
  {
    name: "a generator",
    advice: ITERATE,
    matches: (value) => hasMethods(value, "next", "throw"),
  },
  {
    name: "a lazy iterator",
    advice: "return iterator.toArray()",
    matches: (value) => property(value, Symbol.toStringTag) === "Iterator Helper",
  },
  {
    name: "an Observable",
    advice: "return lastValueFrom(observable)",
    matches: (value) =>
      hasMethods(value, "subscribe") &&
      ["pipe", "forEach", "map"].some((operator) => hasMethods(value, operator)),
  },
  {
    name: "an open subscription",
    advice: "return lastValueFrom(observable)",
    matches: (value) => hasMethods(value, "unsubscribe") && property(value, "closed") === false,
  },
  {
    name: "an open stream or an async iterable",
    advice: "await its pipeline or iterate it inside the callback",
    matches: (value) =>
      (value instanceof Writable && value.writable) ||
      (hasMethods(value, Symbol.asyncIterator) && property(value, "readable") !== false),
  },
  {
    name: "a running process or thread",
    advice: 'return once(child, "exit")',
    matches: (value) =>
      (value instanceof ChildProcess && value.exitCode === null && value.signalCode === null) ||
      (value instanceof Worker && value.threadId !== -1),
  },
  {
    name: "a timer",
    advice: "await a timer of node:timers/promises",
    matches: (value) => hasMethods(value, "hasRef", "unref"),
  },
  {
    // Some queries run again for each call of then, so the client must not await them.
    name: "a collection of thenables",
    advice: "return Promise.all(collection)",
    matches: (value) => hasMethods(value, "then") && !isPromise(value),
  },
];

/** Checks the callback of request. */
export function checkCallback(callback: unknown): (lock: unknown) => unknown {
  if (typeof callback !== "function") {
    throw new TypeError("the last argument must be a function: request(key, options, callback)");
  }
  if (Object(callback)[Symbol.toStringTag]?.endsWith?.("GeneratorFunction")) {
    throw refusal("be a generator function", ITERATE);
  }
  return callback as (lock: unknown) => unknown;
}

/**
 * Awaits a callback's result and the promises in its arrays, sets and maps, and returns the result.
 * It rejects with the first of their errors, or with a TypeError for any other kind of later work.
 */
export async function settleResult(returned: unknown): Promise<unknown> {
  const result = await returned;
  if (!isObject(result)) return result;

  const found = new Set<object>();
  const errors: unknown[] = [];
  await settleWithin(result, found, errors);
  if (errors.length > 0) throw errors[0];

  const objects = [...found];
  const kind = LATER_WORK.find(({ matches }) => objects.some(matches));
  if (kind) throw refusal(`return ${kind.name}`, kind.advice);
  return result;
}

/** Awaits the promises in a value and in their results. It collects all objects and errors. */
async function settleWithin(value: unknown, found: Set<object>, errors: unknown[]): Promise<void> {
  if (!isObject(value)) return;
  const added = objectsIn(value).filter((object) => !found.has(object));
  for (const object of added) found.add(object);

  const settling = added.filter(isPromise).map((promise) =>
    promise.then(
      (result) => settleWithin(result, found, errors),
      (error) => errors.push(error),
    ),
  );
  await Promise.all(settling);
}

/** Returns the result itself, and the objects in its collections at any depth. */
function objectsIn(result: object): object[] {
  const found = new Set([result]);
  for (const value of found) {
    if (!Array.isArray(value) && !isSet(value) && !isMap(value)) continue;
    for (const member of value.values()) if (isObject(member)) found.add(member);
  }
  return [...found];
}

function refusal(mistake: string, advice: string): TypeError {
  return new TypeError(
    `the callback must not ${mistake}, because its work would run after the release; ${advice}`,
  );
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

/** Reads a property only if it exists, because some proxies invent or reject unknown ones. */
function property(value: object, name: PropertyKey): unknown {
  return name in value ? Reflect.get(value, name) : undefined;
}

function hasMethods(value: object, ...names: PropertyKey[]): boolean {
  return names.every((name) => typeof property(value, name) === "function");
}
