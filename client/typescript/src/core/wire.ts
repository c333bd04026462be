// The lines of docs/reference/protocol.md. Tokens stay strings, because most are only sent back.

import { withJson } from "../json.js";
import type { Holder } from "../types.js";

export const MAX_LINE = 4096;
export const MAX_TIME = 2 ** 31 * 1000;
/** A wait of ten years tells the server that a waiter is a candidate, and is not stuck. */
export const CANDIDATE_WAIT = 3650 * 24 * 3_600_000;

/** A request with a key. `W` stands for `K 0 who`, and `B` for `Q+why`. */
export interface Request {
  readonly op: "A" | "R" | "K" | "C" | "Q" | "W" | "B";
  readonly tag: number;
  /** The fields between the tag and the key. */
  readonly args: string;
  readonly key: string;
  /** Text such as `+take=2`. */
  readonly facts?: string;
  readonly list?: MemberList | undefined;
}

/** The members of a pool, the limit of each, and how many a grant must have. */
interface MemberList {
  readonly keys: readonly string[];
  readonly limit: number;
  readonly take: number;
}

/** The key of a request with a list. */
export const POOL_KEY = "-";

/** A line from the server. The tag is 0 if it has none. */
export type Message =
  | Reply
  | { kind: "P"; tag: number }
  | { kind: "X" }
  | { kind: "F"; tag: number; names: string[] }
  | { kind: "H"; active: boolean; address: string; generation: number }
  | { kind: "notice"; address: string; generation: number }
  | { kind: "malformed"; text: string };

/** The reply to a Request. */
export type Reply = { tag: number; key: string } & (
  | { kind: "A" | "R" | "K" | "C"; token: string }
  | { kind: "T" | "O" }
  | { kind: "G"; tokens: ReadonlyMap<number, string> }
  | { kind: "Q"; token: string; leaseLeft: number; waiters: number }
  | { kind: "W"; holder: Holder | null; rank: number | undefined }
  | { kind: "B"; cause: string }
  | { kind: "E"; op: string; code: string; doubt: number }
  | { kind: "M"; op: string; address: string }
);

/** Formats a time as seconds, rounded up to the millisecond. */
export function formatTime(time: number): string {
  return String(Math.ceil(Math.min(time, MAX_TIME)) / 1000);
}

export function parseTime(seconds: string): number {
  return Math.round(Number(seconds) * 1000);
}

export function limitSuffix(limit: number): string {
  return limit === 1 ? "" : `/${limit === Infinity ? "*" : limit}`;
}

export function acquireArgs(lease: number, limit: number, wait: number): string {
  const holders = limitSuffix(limit);
  if (wait === Infinity) return `${formatTime(lease)}${holders} 0`;
  return `${formatTime(lease)}${holders} ${wait > 0 ? formatTime(wait) : "try"}`;
}

export function formatMember(key: string, limit: number): string {
  return `L ${limit === Infinity ? "*" : limit} ${key}\n`;
}

export function formatNote(note: string): string {
  return `+note=${note.replace(/[^!-~]|[%+]/gu, encodeURIComponent)}`;
}

/** Returns the note among the facts of a line. It skips one that cannot be decoded. */
export function parseNote(line: string): string | null {
  const encoded = /^\S*\+note=([^+ ]+)/.exec(line)?.[1];
  try {
    return encoded ? decodeURIComponent(encoded) : null;
  } catch {
    return null;
  }
}

/** Returns the rank among the facts of a line, if it has one. */
function parseRank(line: string): number | undefined {
  const digits = /^\S*\+rank=(\d+)[+ ]/.exec(line)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/** Returns how much longer a server grants nothing because it may have lost locks, or 0. */
function parseDoubt(line: string): number {
  return parseTime(/^\S*\+doubt=(\d+(?:\.\d+)?)[+ ]/.exec(line)?.[1] ?? "0");
}

export const UNKNOWN_TOKEN = "the access token is unknown or has expired";

/** Explains the code not-ready. */
export function describeNotReady(reply: Reply): string {
  if (reply.kind !== "E" || reply.doubt === 0) return "the server is not ready (not-ready)";
  return (
    "the server may have lost locks, and grants nothing for another " +
    `${Math.ceil(reply.doubt / 1000)}s, until they have expired; ` +
    "'caddylock recover' on it ends the wait (not-ready)"
  );
}

export function formatRequest({ op, tag, args, key, facts = "" }: Request): string {
  if (op === "Q") return `Q#${tag}${facts} ${key}\n`;
  if (op === "B") return `Q#${tag}+why ${key}\n`;
  if (op === "W") return `K#${tag}${facts} 0 who${args} ${key}\n`;
  return `${op}#${tag}${facts} ${args} ${key}\n`;
}

const TAG = "(?:#(\\d+))?";
const SKIPPED_FACTS = "(?:\\+[!-~]+)?";
const shape = (fields: string) => new RegExp(`^.${TAG}${SKIPPED_FACTS}${fields}$`, "s");
const TIME = "(\\d+(?:\\.\\d+)?)";
const TOKEN_AND_KEY = shape(" (\\d+) (.+)");
const SHAPES: Record<string, RegExp> = {
  A: TOKEN_AND_KEY,
  R: TOKEN_AND_KEY,
  K: TOKEN_AND_KEY,
  C: TOKEN_AND_KEY,
  T: shape(" (.+)"),
  O: shape(" (.+)"),
  G: shape(" (\\d+:\\d+(?: \\d+:\\d+)*)"),
  F: shape(" (.*)"),
  Q: shape(` (\\d+) ${TIME} (\\d+) (.+)`),
  W: shape(` (\\d+) (\\d+) ${TIME} ([!-~]+) (.+)`),
  B: shape(" \\d+ \\d+ \\d+ (.*)"),
  E: shape(" (?:([A-Z]) ([!-~]+) (.*)|malformed ?(.*))"),
  M: shape(" (\\S+) (?:([A-Z]) (.+)|(\\d+))"),
  H: shape(" lock/1 (active|standby) (\\S+) (\\d+)"),
  X: shape(" \\d+"),
  P: shape(""),
};

/** Parses a line without its LF. Returns undefined if it is not part of the protocol. */
export function parseMessage(line: string): Message | undefined {
  const kind = line.charAt(0);
  const match = SHAPES[kind]?.exec(line.endsWith("\r") ? line.slice(0, -1) : line);
  if (!match) return undefined;
  const tag = Number(match[1] ?? 0);
  if (kind === "A" || kind === "R" || kind === "K" || kind === "C") {
    return { kind, tag, token: match[2] ?? "", key: match[3] ?? "" };
  }
  const [, , a = "", b = "", c = "", d = "", e = ""] = match;
  switch (kind) {
    case "F":
      return { kind, tag, names: a.split(" ") };
    case "G":
      return { kind, tag, tokens: new Map(a.split(" ").map(parseGrant)), key: POOL_KEY };
    case "O":
    case "T":
      return { kind, tag, key: a };
    case "Q":
      return { kind, tag, token: a, leaseLeft: parseTime(b), waiters: Number(c), key: d };
    case "W": {
      const name = d === "-" ? null : d;
      const fields = { name, token: BigInt(a), holders: Number(b), age: parseTime(c) };
      const note = parseNote(line);
      const holder = note ? { ...fields, note } : fields;
      const rank = parseRank(line);
      return { kind, tag, holder: holder.holders > 0 ? withJson(holder) : null, rank, key: e };
    }
    case "B":
      return { kind, tag, cause: a, key: "" };
    case "E":
      if (!a) return { kind: "malformed", text: d };
      return { kind, tag, op: a, code: b, doubt: parseDoubt(line), key: keyOf(a, c) };
    case "M":
      if (d) return { kind: "notice", address: a, generation: Number(d) };
      return { kind, tag, address: a, op: b, key: keyOf(b, c) };
    case "H":
      return { kind, active: a === "active", address: b, generation: Number(c) };
    default:
      return kind === "P" ? { kind, tag } : { kind: "X" };
  }
}

function parseGrant(field: string): [index: number, token: string] {
  const [index, token = ""] = field.split(":");
  return [Number(index), token];
}

/** Skips the tag that precedes the key in a refused or redirected cancel. */
function keyOf(op: string, rest: string): string {
  return op === "C" ? rest.slice(rest.indexOf(" ") + 1) : rest;
}

/** Reports whether a reply fits the op and the key of a request. */
export function answers(reply: Reply, { op, key, list }: Request): boolean {
  if (op === "B") return reply.tag !== 0 && ("op" in reply ? reply.op === "Q" : reply.kind === "B");
  // The server chooses the key of its reply to a list, so only the tag can match it.
  if (list ? reply.tag === 0 : reply.key !== key) return false;
  if (reply.kind === "E" || reply.kind === "M") return reply.op === (op === "W" ? "K" : op);
  if (list && op === "A") return answersList(reply, list);
  return op === (reply.kind === "T" || reply.kind === "O" ? "A" : reply.kind);
}

function answersList(reply: Reply, { keys, take }: MemberList): boolean {
  if (reply.kind !== "G") return reply.kind === "O" || reply.kind === "T";
  return reply.tokens.size === take && Math.max(...reply.tokens.keys()) < keys.length;
}

/** Returns the error code of a reply, if it has one. */
export function codeOf(reply: Reply | undefined): string | undefined {
  return reply?.kind === "E" ? reply.code : undefined;
}

/** Reports whether the request was not executed, but another server or a later attempt may. */
export function isRetryable(reply: Reply): boolean {
  return reply.kind === "M" || codeOf(reply) === "not-ready";
}

/** Reports whether a server may have sent the code because of the access token or certificate. */
export function rejectsCredentials(code: string | undefined): boolean {
  return code === "denied" || code === "cert-revoked";
}

export function isNotHeld(code: string | undefined): code is "not-held" | "taken" {
  return code === "not-held" || code === "taken";
}
