import { createPrivateKey, X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import { isDeepStrictEqual } from "node:util";
import { messageOf } from "../text.js";
import { fileReader, lastGood, type Origin } from "./files.js";
import { checkOptions } from "./values.js";

/** The checked TLS options. */
export interface TlsSettings {
  /** Returns the context for a new connection. */
  readonly context: () => SecureContext;
  readonly servername: string | undefined;
}

const OPTIONS = [
  "ca",
  "cert",
  "key",
  "caFile",
  "certFile",
  "keyFile",
  "passphrase",
  "servername",
] as const;

type Given = Partial<Record<(typeof OPTIONS)[number], unknown>>;
type Part = "ca" | "cert" | "key";
type Pem = Record<Part | "passphrase", unknown>;

/** Checks the tls option. */
export function parseTls(
  option: unknown,
  addresses: readonly string[],
  origin: Origin,
): TlsSettings | undefined {
  if (option === undefined || option === false) return undefined;
  if (option !== true && typeof option !== "object") {
    throw new TypeError("tls must be true, false or an object such as { caFile }");
  }
  const given = checkOptions(option === true ? {} : option, OPTIONS);
  const { servername } = given;
  if (servername !== undefined && typeof servername !== "string") {
    throw new TypeError("tls.servername must be a string");
  }
  if (!servername && addresses.some((address) => address.startsWith("unix/"))) {
    throw new TypeError(`TLS on a Unix socket needs ${origin.nameOf("tls.servername")}`);
  }
  return { context: lastGood(contextLoader(given, origin), origin), servername };
}

/** Returns a function that reads the files, and builds a context if they have changed. */
function contextLoader(given: Given, origin: Origin): () => SecureContext {
  const ca = source("ca", given, origin);
  const cert = source("cert", given, origin);
  const key = source("key", given, origin);
  let last: { pem: Pem; context: SecureContext } | undefined;
  return () => {
    const pem = { ca: ca.read(), cert: cert.read(), key: key.read(), passphrase: given.passphrase };
    if (last && isDeepStrictEqual(pem, last.pem)) return last.context;
    last = { pem, context: newContext(pem, { ca: ca.name, cert: cert.name, key: key.name }) };
    return last.context;
  };
}

function source(part: Part, given: Given, origin: Origin): { name: string; read: () => unknown } {
  const [data, path, option] = [given[part], given[`${part}File`], `tls.${part}File`];
  if (path === undefined) return { name: origin.nameOf(`tls.${part}`), read: () => data };
  if (data !== undefined) throw new TypeError(`set either tls.${part} or ${option}, not both`);
  const read = fileReader(option, path, origin, part === "key" ? "secret" : "public");
  return { name: origin.nameOf(option), read };
}

function newContext(pem: Pem, names: Record<Part, string>): SecureContext {
  if (!pem.cert !== !pem.key) {
    throw new TypeError(`${names.cert} and ${names.key} must be used together`);
  }
  // Node ignores invalid CA certificates, and would only report an unknown issuer later.
  if (![pem.ca ?? []].flat().every(isCertificate)) {
    throw new TypeError(
      `${names.ca} has no certificate or a truncated one; expected the contents of a PEM file`,
    );
  }
  try {
    // Every certificate that the user names is trusted, even one that is not a root.
    const options = { ...pem, allowPartialTrustChain: Boolean(pem.ca) } as SecureContextOptions;
    const context = createSecureContext(options);
    if (pem.cert && isForeignKey(pem)) throw new Error("the key belongs to another certificate");
    return context;
  } catch (cause) {
    const message = `cannot load ${names.cert} with ${names.key}: ${messageOf(cause)}`;
    throw new TypeError(message, { cause });
  }
}

function isCertificate(pem: unknown): boolean {
  try {
    const text = Buffer.from(pem as string).toString();
    const complete = text.lastIndexOf("-----BEGIN") < text.lastIndexOf("-----END");
    return complete && Boolean(new X509Certificate(text));
  } catch {
    return false;
  }
}

/** OpenSSL notices a wrong key only if it has the same algorithm as the certificate. */
function isForeignKey({ cert, key, passphrase }: Pem): boolean {
  try {
    const privateKey = createPrivateKey({ key: key as string, passphrase: passphrase as string });
    return !new X509Certificate(cert as string).checkPrivateKey(privateKey);
  } catch {
    return false; // not every runtime has this check
  }
}
