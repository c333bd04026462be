import { readFileSync } from "node:fs";
import { messageOf, quote } from "../text.js";
import type { ClientOptions, TlsOptions } from "../types.js";
import { DEFAULT_PORT, parseAddresses } from "./addresses.js";
import { isName } from "./name.js";
import { pastedValue } from "./pasted.js";
import { readSecretFile } from "./secretfile.js";
import { CLIENT_OPTIONS, parseAccessToken } from "./settings.js";
import { parseTls } from "./tls.js";
import { checkOptions } from "./values.js";

type Environment = Readonly<Record<string, string | undefined>>;

const TLS_VARIABLES = {
  ca: "LOCK_TLS_CA",
  cert: "LOCK_TLS_CERT",
  key: "LOCK_TLS_KEY",
  servername: "LOCK_TLS_SERVER_NAME",
};

/** Returns the arguments of a client, from the variables of the command line and the overrides. */
export function readEnvironment(env: Environment, overrides: ClientOptions) {
  checkOptions(overrides, CLIENT_OPTIONS);
  const warnings: string[] = [];
  const addresses = blame("LOCK_ADDR", () =>
    parseAddresses(env.LOCK_ADDR || `127.0.0.1:${DEFAULT_PORT}`),
  );
  const name = lookUp(env, "LOCK_NAME");
  const options: ClientOptions = {
    ...overrides,
    // Scripts use LOCK_NAME for their own purposes, so an unusable name is not an error.
    name: overrides.name ?? (isName(name) ? name : undefined),
    accessToken:
      overrides.accessToken ??
      parseAccessToken("LOCK_ACCESS_TOKEN", env.LOCK_ACCESS_TOKEN || undefined),
    tls: overrides.tls ?? (isTlsOn(env) && readTls(env, addresses, warnings)),
  };
  return { addresses, options, warnings };
}

function lookUp(env: Environment, variable: string): string {
  return pastedValue(variable, env[variable] ?? "");
}

function isTlsOn(env: Environment): boolean {
  const value = lookUp(env, "LOCK_TLS");
  if (value === "") return Object.values(TLS_VARIABLES).some((variable) => lookUp(env, variable));
  if (/^(true|t|1|yes|on)$/i.test(value)) return true;
  if (/^(false|f|0|no|off)$/i.test(value)) return false;
  throw new TypeError(`LOCK_TLS must be true or false, not ${quote(value)}`);
}

function readTls(env: Environment, addresses: readonly string[], warnings: string[]): TlsOptions {
  const read = (variable: string, reader: (path: string) => Uint8Array) => {
    const path = lookUp(env, variable);
    return path ? blame(variable, () => reader(path)) : undefined;
  };
  const tls = {
    ca: read(TLS_VARIABLES.ca, readFileSync),
    cert: read(TLS_VARIABLES.cert, readFileSync),
    key: read(TLS_VARIABLES.key, (path) => readSecretFile(path, warnings)),
    servername: lookUp(env, TLS_VARIABLES.servername) || undefined,
  };
  parseTls(tls, addresses, TLS_VARIABLES);
  return tls;
}

/** Adds the name of a variable to any error. */
function blame<T>(variable: string, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    throw new TypeError(`${variable}: ${messageOf(cause)}`, { cause });
  }
}
