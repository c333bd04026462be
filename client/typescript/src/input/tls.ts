import { X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import { messageOf } from "../text.js";
import { checkOptions } from "./values.js";

/** The checked TLS options. */
export interface TlsSettings {
  readonly secureContext: SecureContext;
  readonly servername: string | undefined;
}

const OPTION_NAMES = {
  ca: "tls.ca",
  cert: "tls.cert",
  key: "tls.key",
  servername: "tls.servername",
};

/** Checks the tls option. Its errors call the parts by the given names. */
export function parseTls(
  given: unknown,
  addresses: readonly string[],
  names = OPTION_NAMES,
): TlsSettings | undefined {
  if (given === undefined || given === false) return undefined;
  if (given !== true && typeof given !== "object") {
    throw new TypeError("tls must be true, false or an object such as { ca }");
  }
  const { servername, ...pem } = checkOptions(given === true ? {} : given, [
    "ca",
    "cert",
    "key",
    "passphrase",
    "servername",
  ]);
  if (servername !== undefined && typeof servername !== "string") {
    throw new TypeError(`${names.servername} must be a string`);
  }
  if (!servername && addresses.some((address) => address.startsWith("unix/"))) {
    throw new TypeError(`TLS on a Unix socket needs ${names.servername}`);
  }
  if (!pem.cert !== !pem.key) {
    throw new TypeError(`${names.cert} and ${names.key} must be used together`);
  }
  // Node ignores invalid CA certificates, and would only report an unknown issuer later.
  if (![pem.ca ?? []].flat().every(isCertificate)) {
    throw new TypeError(`${names.ca} has no certificate; expected the contents of a PEM file`);
  }
  try {
    return { secureContext: createSecureContext(pem as SecureContextOptions), servername };
  } catch (cause) {
    throw new TypeError(`cannot load ${names.cert} with ${names.key}: ${messageOf(cause)}`, {
      cause,
    });
  }
}

function isCertificate(pem: unknown): boolean {
  try {
    return Boolean(new X509Certificate(Buffer.from(pem as string).toString()));
  } catch {
    return false;
  }
}
