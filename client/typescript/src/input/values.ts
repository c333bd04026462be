// JavaScript callers have no compiler, so every argument is checked at run time.

import { MAX_TIME } from "../core/wire.js";
import { quote } from "../text.js";

const MAX_KEY_BYTES = 1024;
const MAX_NOTE_BYTES = 512;

/** The names that other lock libraries use for these options. */
const SUGGESTIONS = new Map([
  ["timeout", "lease or wait"],
  ["ttl", "lease"],
  ["duration", "lease"],
  ["lockTimeout", "lease"],
  ["acquireTimeout", "wait"],
  ["shared", 'mode: "shared"'],
  ["ifAvailable", "request or tryAcquire"],
]);

/** Describes a bad value for an error. It never prints the contents of an object. */
export function describe(value: unknown): string {
  if (typeof value === "string") return quote(value);
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value === "function") return "a function";
  if (Array.isArray(value)) return "an array";
  return value && typeof value === "object" ? "an object" : String(value);
}

/** Checks that a value is an object with only the given option names, or undefined. */
export function checkOptions<Name extends string>(
  options: unknown,
  names: readonly Name[],
): Partial<Record<Name, unknown>> {
  if (options === undefined) return {};
  if (typeof options !== "object" || options === null || Array.isArray(options)) {
    throw new TypeError(`the options must be an object with any of ${names.join(", ")}`);
  }
  for (const name in options) {
    if (names.includes(name as Name)) continue;
    const suggestion = names.includes("lease" as Name) && SUGGESTIONS.get(name);
    throw new TypeError(`unknown option ${quote(name)}; use ${suggestion || names.join(", ")}`);
  }
  return options;
}

export function checkBoolean(name: string, value: unknown): boolean {
  if (typeof value === "boolean") return value;
  throw new TypeError(`${name} must be true or false, not ${describe(value)}`);
}

export function checkFunction(name: string, value: unknown): void {
  if (typeof value !== "function") {
    throw new TypeError(`${name} must be a function, not ${describe(value)}`);
  }
}

/** Checks a time that may be 0 or Infinity, and rounds it up to whole milliseconds. */
export function timeLimit(name: string, value: unknown): number {
  const time = checkNumber(name, value);
  if (time >= 0) return Math.ceil(time);
  throw new RangeError(`${name} must be 0 or more milliseconds, not ${time}`);
}

/** Checks a finite time above 0, and rounds it up to whole milliseconds. */
export function positiveTime(name: string, value: unknown): number {
  const time = checkNumber(name, value);
  if (time > 0 && time < Infinity) return Math.ceil(Math.min(time, MAX_TIME));
  throw new RangeError(
    `${name} must be a positive time in milliseconds, such as 5000, not ${time}`,
  );
}

export function checkNumber(name: string, value: unknown): number {
  if (typeof value === "number") return value;
  throw new TypeError(`${name} must be a number of milliseconds, not ${describe(value)}`);
}

export function checkKey(key: unknown): string {
  if (typeof key !== "string" || key === "") {
    throw new TypeError(
      `the key must be a non-empty string such as "jobs/1", not ${describe(key)}`,
    );
  }
  return checkLine("key", key, MAX_KEY_BYTES);
}

/** Returns advice for a key that was decoded wrongly. It locks, but is not the intended key. */
export function misreadHint(key: string): string | undefined {
  if (!key.includes("\uFFFD")) return undefined;
  const { LC_ALL, LC_CTYPE, LANG } = process.env;
  return (
    `the key ${quote(key)} has the replacement character U+FFFD, so the original text is ` +
    "another key; Node reads arguments, variables and file names as UTF-8, so write them " +
    `under a locale such as C.UTF-8 (here it is ${quote(LC_ALL || LC_CTYPE || LANG || "C")})`
  );
}

/** Returns the note unchanged, or "" if there is none. */
export function checkNote(note: unknown): string {
  if (note === undefined) return "";
  if (typeof note !== "string") throw new TypeError(`note must be a string, not ${describe(note)}`);
  return checkLine("note", note, MAX_NOTE_BYTES);
}

function checkLine(name: string, text: string, maxBytes: number): string {
  if (text.length > maxBytes / 3 && Buffer.byteLength(text) > maxBytes) {
    throw new RangeError(
      `the ${name} has ${Buffer.byteLength(text)} bytes; use at most ${maxBytes}`,
    );
  }
  // UTF-8 cannot encode a lone surrogate, so different texts would become one.
  if (/[\0\r\n\p{Surrogate}]/u.test(text)) {
    throw new TypeError(
      `the ${name} ${quote(text)} must not contain NUL, CR, LF or a lone surrogate`,
    );
  }
  return text;
}

/** Returns a copy of a list. It rejects an empty list, an invalid key and a duplicate. */
export function checkKeys(keys: readonly unknown[]): string[] {
  if (keys.length === 0) throw new TypeError("the list of keys is empty; pass at least one key");
  const checked = new Set<string>();
  for (const item of keys) {
    const key = checkKey(item);
    if (checked.has(key)) {
      throw new TypeError(`the key ${quote(key)} is listed twice; list each key once`);
    }
    checked.add(key);
  }
  return [...checked];
}

/** Sorts by UTF-8 bytes, because the clients of all languages must agree on the order. */
export function sortedKeys(keys: readonly unknown[]): string[] {
  return checkKeys(keys).sort((a, b) => Buffer.from(a).compare(Buffer.from(b)));
}

/** Returns a token in the protocol's form. It rejects a number, which cannot hold all digits. */
export function wireToken(token: unknown): string {
  if (typeof token !== "bigint" && !(typeof token === "string" && /^\d+$/.test(token))) {
    throw new TypeError(`the token must be a bigint or a string of digits, not ${describe(token)}`);
  }
  const value = BigInt(token);
  if (value === BigInt.asUintN(64, value)) return String(value);
  throw new RangeError(`the token must be from 0 to 2^64-1, not ${value}`);
}
