// Certificates and tokens are renewed while a client runs, so it reads their files for each
// connection.

import { readFileSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { messageOf } from "../text.js";
import { readSecretFile } from "./secretfile.js";
import { describe } from "./values.js";

/** Matches a PEM block, the same in base64, and an access token. */
const LIKE_A_SECRET = /-----BEGIN|^LS0tLS1|^[\w+=-]{24,}$/;

/** What the checks of file options need to know of the client. */
export interface Origin {
  /** Returns the name under which the user has set an option, which may be a variable. */
  nameOf(option: string): string;

  warn(message: string): void;
}

/** Checks an option that names a file, and returns a function that reads the file. */
export function fileReader(
  option: string,
  given: unknown,
  origin: Origin,
  kind: "public" | "secret",
): () => Buffer {
  const name = origin.nameOf(option);
  if (typeof given !== "string" || given === "") {
    const type = given === "" ? "empty" : describe(given);
    throw new TypeError(`${name} must be the path of a file, but is ${type}`);
  }
  const path = resolve(given); // the process may change its directory later
  const read = kind === "secret" ? secretReader(path, origin) : () => readFileSync(path);
  let fromPipe: Buffer | undefined;
  return () => {
    try {
      // A pipe delivers its contents only once, and a second read could block.
      if (!fromPipe && !statSync(path).isFile()) fromPipe = read();
      return fromPipe ?? read();
    } catch (cause) {
      if (!LIKE_A_SECRET.test(given))
        throw new TypeError(`${name}: ${messageOf(cause)}`, { cause });
      throw new TypeError(`${name} names no usable file; it takes a path, not the contents`);
    }
  };
}

/** Loads a value now, and again at each call. If a later load fails, the last good value stays. */
export function lastGood<T>(load: () => T, origin: Origin): () => T {
  let value = load();
  let failing = false;
  return () => {
    try {
      value = load();
      failing = false;
    } catch (error) {
      if (!failing) origin.warn(`using the last good credentials: ${messageOf(error)}`);
      failing = true;
    }
    return value;
  };
}

function secretReader(path: string, origin: Origin): () => Buffer {
  let warned = false;
  return () => {
    const warnings: string[] = [];
    const contents = readSecretFile(path, warnings);
    if (!warned) for (const warning of warnings) origin.warn(warning);
    warned ||= warnings.length > 0;
    return contents;
  };
}
