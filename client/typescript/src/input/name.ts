import { createHash, randomBytes } from "node:crypto";
import { hostname } from "node:os";
import { parse } from "node:path";

/** The characters that the name and the host share in a client ID. */
const ROOM = 40;
/** Shortening keeps the end of a name, because replicas differ only there. A hash fits too. */
const KEPT_END = 6;
const ALPHANUMERIC = /[A-Za-z0-9]/;
/** A part of a word, or an undecoded byte, that an ID cannot carry. U+FE0F belongs to an emoji. */
const LOST_IN_ID = /(?!\p{ASCII}|\uFE0F)[\p{L}\p{N}\p{M}\p{Surrogate}\uFFFD]/u;

/** Reports whether a value has a letter or a digit, in any script. */
export function isName(name: unknown): name is string {
  return typeof name === "string" && (ALPHANUMERIC.test(name) || LOST_IN_ID.test(name));
}

/** Returns the script's name without its extension. */
export function defaultName(): string {
  const { name } = parse(process.argv[1] ?? "");
  return isName(name) ? name : "node";
}

/** Returns a client ID of the form name.host.random. */
export function newClientId(name: string, host = hostname()): string {
  const cleanName = clean(distinct(name));
  const shortHost = shorten(
    clean(host.replace(/\..*/, "")),
    Math.max(ROOM / 2, ROOM - cleanName.length),
  );
  return `${shorten(cleanName, ROOM - shortHost.length)}.${shortHost}.${randomPart()}`;
}

/** Returns another ID with the name and the host of a result of newClientId. */
export function withNewRandomPart(id: string): string {
  return id.replace(/[^.]*$/, randomPart());
}

/** Returns the name@host in a result of newClientId. */
export function nameInId(id: string): string {
  return id.replace(/\.([^.]*)\.[^.]*$/, (_, host) => (host ? `@${host}` : ""));
}

/** Processes from one snapshot can draw the same random bytes, so the clocks are mixed in. */
function randomPart(): string {
  const moment = `${Date.now()} ${process.hrtime.bigint()} ${process.pid}`;
  const hash = createHash("sha256").update(randomBytes(16)).update(moment).digest();
  return hash.subarray(0, 16).toString("base64url");
}

/** Adds a hash to a name that would lose letters, as the clients of all languages do. */
function distinct(given: string): string {
  const name = given.normalize("NFC");
  if (!LOST_IN_ID.test(name)) return name;
  const hash = createHash("sha256").update(name).digest("hex").slice(0, KEPT_END);
  return `${ALPHANUMERIC.test(name) ? name : "client"}-${hash}`;
}

function clean(name: string): string {
  return name.match(/[\w.]+/g)?.join("-") ?? "";
}

function shorten(name: string, room: number): string {
  if (name.length <= room) return name;
  return `${name.slice(0, room - KEPT_END - 1)}_${name.slice(-KEPT_END)}`;
}
