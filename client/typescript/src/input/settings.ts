import { debuglog } from "node:util";
import type { Logger } from "../types.js";
import { isElsewhere, parseAddresses } from "./addresses.js";
import { defaultName, isName, newClientId } from "./name.js";
import { pastedValue } from "./pasted.js";
import { parseTls, type TlsSettings } from "./tls.js";
import { checkOptions, describe, positiveTime, timeLimit } from "./values.js";

const DEFAULT_TIME = 5000;
export const CLIENT_OPTIONS = [
  "name",
  "tls",
  "accessToken",
  "unavailableAfter",
  "dialTimeout",
  "pingInterval",
  "pingTimeout",
  "logger",
] as const;

/** The checked arguments of a client. */
export interface Settings {
  readonly addresses: readonly string[];
  readonly id: string;
  readonly tls: TlsSettings | undefined;
  readonly accessToken: string | undefined;
  readonly unavailableAfter: number;
  readonly dialTimeout: number;
  readonly pingInterval: number;
  readonly pingTimeout: number;
  readonly logger: Logger;
  readonly warnings: readonly string[];
}

export function parseSettings(list: unknown, options: unknown): Settings {
  const warnings: string[] = [];
  const addresses = distinct(parseAddresses(list), warnings);
  const given = checkOptions(options, CLIENT_OPTIONS);
  const { name = defaultName() } = given;
  if (!isName(name)) {
    throw new TypeError(`name must contain an ASCII letter or digit, but is ${describe(name)}`);
  }
  const tls = parseTls(given.tls, addresses);
  const accessToken = parseAccessToken("accessToken", given.accessToken);
  if (accessToken && !tls && addresses.some(isElsewhere)) {
    warnings.push("sending the access token in cleartext; use TLS unless the network is trusted");
  }
  return {
    addresses,
    id: newClientId(name),
    tls,
    accessToken,
    unavailableAfter: timeLimit("unavailableAfter", given.unavailableAfter ?? DEFAULT_TIME),
    dialTimeout: positiveTime("dialTimeout", given.dialTimeout ?? DEFAULT_TIME),
    pingInterval: positiveTime("pingInterval", given.pingInterval ?? DEFAULT_TIME),
    pingTimeout: positiveTime("pingTimeout", given.pingTimeout ?? DEFAULT_TIME),
    logger: parseLogger(given.logger),
    warnings,
  };
}

/** Checks an access token. Its error never contains the token. */
export function parseAccessToken(source: string, given: unknown): string | undefined {
  if (given === undefined) return undefined;
  const token = typeof given === "string" ? pastedValue("LOCK_ACCESS_TOKEN", given) : "";
  if (/^[!-~]{24,256}$/.test(token)) return token;
  throw new TypeError(
    `${source} must be 24 to 256 visible characters, as 'caddy lock access-token' prints them`,
  );
}

function parseLogger(given: unknown): Logger {
  if (given === undefined) {
    const print = debuglog("caddylock");
    return { debug: print, info: print, warn: print };
  }
  if (typeof Object(given).warn === "function") return given as Logger;
  throw new TypeError("logger must be an object with a warn method, such as console");
}

function distinct(addresses: readonly string[], warnings: string[]): string[] {
  const byServer = new Map<string, string>();
  for (const address of addresses) {
    const server = address.startsWith("unix/") ? address : address.toLowerCase();
    if (byServer.has(server)) warnings.push(`ignoring the duplicate address ${address}`);
    else byServer.set(server, address);
  }
  return [...byServer.values()];
}
