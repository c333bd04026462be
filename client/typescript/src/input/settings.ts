import { debuglog } from "node:util";
import type { Hook, Logger } from "../types.js";
import { parseAccessToken } from "./accesstoken.js";
import { parseAddresses } from "./addresses.js";
import type { Origin } from "./files.js";
import { defaultName, isName, newClientId } from "./name.js";
import { secondsHint } from "./seconds.js";
import { parseTls, type TlsSettings } from "./tls.js";
import { checkOptions, describe, positiveTime, timeLimit } from "./values.js";

const DEFAULT_TIME = 5000;
const TIMES = ["unavailableAfter", "dialTimeout", "pingInterval", "pingTimeout"] as const;
export const CLIENT_OPTIONS = [
  "name",
  "tls",
  "accessToken",
  "accessTokenFile",
  ...TIMES,
  "logger",
  "hook",
] as const;

/** The variables from which options came. Errors use these names. */
export type OptionNames = Record<string, string>;

/** What the environment says besides the options. */
export interface Source {
  readonly names?: OptionNames;
  /** Whether the enclosing `caddylock run` has kept its access token back. */
  readonly tokenWithheld?: boolean;
}

/** The checked arguments of a client. */
export interface Settings {
  readonly addresses: readonly string[];
  /** The first client ID. */
  readonly id: string;
  readonly tls: TlsSettings | undefined;
  /** Returns the token for a new connection. */
  readonly accessToken: (() => string) | undefined;
  /** Whether there is an access token, and the user has turned TLS neither on nor off. */
  readonly onlyLoopback: boolean;
  /** Whether there is no access token, because `caddylock run` has kept it back. */
  readonly tokenWithheld: boolean;
  readonly unavailableAfter: number;
  readonly dialTimeout: number;
  /** Whether the program chose these two times. A slow lookup extends only the defaults. */
  readonly unavailableAfterSet: boolean;
  readonly dialTimeoutSet: boolean;
  readonly pingInterval: number;
  readonly pingTimeout: number;
  readonly log: (level: keyof Logger, message: string) => void;
  /** Logs a warning that must be seen, so it goes to the console if there is no logger. */
  readonly alert: (message: string) => void;
  readonly hook: Hook | undefined;
}

export function parseSettings(list: unknown, options: unknown, source: Source = {}): Settings {
  const parsed = parseAddresses(list);
  const given = checkOptions(options, CLIENT_OPTIONS);
  const log = logTo(parseLogger(given.logger));
  const visibleLog = given.logger === undefined ? logTo(console) : log;
  const origin: Origin = {
    nameOf: (option) => source.names?.[option] ?? option,
    warn: (message) => log("warn", message),
  };
  const addresses = distinct(parsed, origin);
  const hasToken = (given.accessToken ?? given.accessTokenFile) !== undefined;
  const settings = {
    addresses,
    id: newClientId(parseName(given.name)),
    tls: parseTls(given.tls, addresses, origin),
    accessToken: parseAccessToken(given, origin),
    onlyLoopback: given.tls === undefined && hasToken,
    tokenWithheld: source.tokenWithheld === true && !hasToken,
    unavailableAfter: timeLimit("unavailableAfter", given.unavailableAfter ?? DEFAULT_TIME),
    dialTimeout: positiveTime("dialTimeout", given.dialTimeout ?? DEFAULT_TIME),
    unavailableAfterSet: given.unavailableAfter !== undefined,
    dialTimeoutSet: given.dialTimeout !== undefined,
    pingInterval: positiveTime("pingInterval", given.pingInterval ?? DEFAULT_TIME),
    pingTimeout: positiveTime("pingTimeout", given.pingTimeout ?? DEFAULT_TIME),
    log,
    alert: (message: string) => visibleLog("warn", message),
    hook: parseHook(given.hook),
  };
  warnOfSeconds(settings);
  return settings;
}

function warnOfSeconds(settings: Settings): void {
  for (const option of TIMES) {
    const hint = secondsHint(option, settings[option]);
    if (hint) settings.log("warn", hint);
  }
}

function parseName(name: unknown = defaultName()): string {
  if (isName(name)) return name;
  throw new TypeError(`name must contain a letter or digit, but is ${describe(name)}`);
}

function parseHook(given: unknown): Hook | undefined {
  if (given === undefined || typeof given === "function") return given as Hook | undefined;
  throw new TypeError(`hook must be a function that takes an event, not ${describe(given)}`);
}

/** Logs in a microtask, so that a logger that throws or uses the client cannot disturb it. */
function logTo(logger: Logger): Settings["log"] {
  return (level, message) => {
    Promise.resolve()
      .then(() => logger[level]?.(`caddylock: ${message}`))
      .catch(() => {});
  };
}

function parseLogger(given: unknown): Logger {
  if (given === undefined) {
    const print = debuglog("caddylock");
    return { debug: print, info: print, warn: print };
  }
  if (typeof Object(given).warn === "function") return given as Logger;
  throw new TypeError("logger must be an object with a warn method, such as console");
}

function distinct(addresses: readonly string[], origin: Origin): string[] {
  const byServer = new Map<string, string>();
  for (const address of addresses) {
    const server = address.startsWith("unix/") ? address : address.toLowerCase();
    if (byServer.has(server)) origin.warn(`ignoring the duplicate address ${address}`);
    else byServer.set(server, address);
  }
  return [...byServer.values()];
}
