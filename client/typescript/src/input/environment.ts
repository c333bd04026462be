import { existsSync } from "node:fs";
import { messageOf, quote } from "../text.js";
import type { ClientOptions, TlsOptions } from "../types.js";
import { DEFAULT_PORT, parseAddresses } from "./addresses.js";
import { isName } from "./name.js";
import { checkNoSecret, pastedValue } from "./pasted.js";
import { CLIENT_OPTIONS, type OptionNames } from "./settings.js";
import { checkOptions } from "./values.js";

type Environment = Readonly<Record<string, string | undefined>>;

const TOKEN_VARIABLES = {
  accessToken: "LOCK_ACCESS_TOKEN",
  accessTokenFile: "LOCK_ACCESS_TOKEN_FILE",
};
const TLS_VARIABLES = {
  "tls.ca": "LOCK_TLS_CA_DATA, decoded from base64,",
  "tls.caFile": "LOCK_TLS_CA",
  "tls.cert": "LOCK_TLS_CERT",
  "tls.certFile": "LOCK_TLS_CERT",
  "tls.key": "LOCK_TLS_KEY",
  "tls.keyFile": "LOCK_TLS_KEY",
  "tls.servername": "LOCK_TLS_SERVER_NAME",
};

/** Returns the arguments of a client, from the variables of the command line and the overrides. */
export function readEnvironment(env: Environment, overrides: ClientOptions) {
  checkOptions(overrides, CLIENT_OPTIONS);
  const addresses = readAddresses(env);
  const name = lookUp(env, "LOCK_NAME");
  // Scripts use LOCK_NAME for their own purposes, so an unusable name is not an error.
  const options = { ...overrides, name: overrides.name ?? (isName(name) ? name : undefined) };
  const names: OptionNames = {};
  if ((overrides.accessToken ?? overrides.accessTokenFile ?? undefined) === undefined) {
    options.accessToken = env.LOCK_ACCESS_TOKEN || undefined;
    options.accessTokenFile = lookUp(env, "LOCK_ACCESS_TOKEN_FILE");
    Object.assign(names, TOKEN_VARIABLES);
  }
  options.tls ??= isTlsOn(env) && readTls(env);
  if (!overrides.tls) Object.assign(names, TLS_VARIABLES);
  return { addresses, options, source: { names, tokenWithheld: Boolean(env.LOCK_WITHHELD) } };
}

function readAddresses(env: Environment): string[] {
  try {
    return parseAddresses(env.LOCK_ADDR || `127.0.0.1:${DEFAULT_PORT}`);
  } catch (cause) {
    throw new TypeError(`LOCK_ADDR: ${messageOf(cause)}`, { cause });
  }
}

function lookUp(env: Environment, variable: string): string | undefined {
  const value = pastedValue(variable, env[variable] ?? "");
  checkNoSecret(variable, value);
  return value || undefined;
}

/** Returns undefined if no variable turns TLS on or off. */
function isTlsOn(env: Environment): boolean | undefined {
  const value = lookUp(env, "LOCK_TLS");
  if (!value) return Object.values(readTls(env)).some(Boolean) || undefined;
  if (/^(true|t|1|yes|on)$/i.test(value)) return true;
  if (/^(false|f|0|no|off)$/i.test(value)) return false;
  throw new TypeError(`LOCK_TLS must be true or false, not ${quote(value)}`);
}

function readTls(env: Environment): TlsOptions {
  return {
    ...readCa(env),
    certFile: lookUp(env, "LOCK_TLS_CERT"),
    keyFile: lookUp(env, "LOCK_TLS_KEY"),
    servername: lookUp(env, "LOCK_TLS_SERVER_NAME"),
  };
}

/** Prefers a file that exists. The path in a team's client.env is from the operator's machine. */
function readCa(env: Environment): TlsOptions {
  const caFile = lookUp(env, "LOCK_TLS_CA");
  const data = lookUp(env, "LOCK_TLS_CA_DATA");
  if (!data || (caFile && existsSync(caFile))) return { caFile };
  return { ca: Buffer.from(data, "base64") };
}
