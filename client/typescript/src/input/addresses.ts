import { isIP } from "node:net";
import { quote } from "../text.js";
import { checkNoSecret, normalize, unquote } from "./pasted.js";
import { describe } from "./values.js";

export const DEFAULT_PORT = 7301;
const ADVICE = `write host:port, such as lock-a.example.com:${DEFAULT_PORT}`;
const PATH = /^(?:unix\/|unix:\/*(?=\/)|(?=\/))/;
const HOST_AND_PORT = /^(?:\[([^\]]*)\]|([^:[\]]*))(?::([^:]*))?$/;

/** The target of a dial. */
export type Endpoint = { path: string } | { host: string; port: number };

/** Splits host:port or unix/path. Returns undefined for any other form. */
export function endpointOf(address: string): Endpoint | undefined {
  if (/^unix\/./.test(address)) return { path: address.slice("unix/".length) };
  const [, bracketed, host = bracketed, port = ""] = HOST_AND_PORT.exec(address) ?? [];
  return host && isPort(port) ? { host, port: Number(port) } : undefined;
}

/** Parses lists with commas, semicolons or white space into host:port and unix/path. */
export function parseAddresses(given: unknown): string[] {
  const lists: unknown[] = Array.isArray(given) ? Array.from(given) : [given];
  if (lists.length === 0) throw new TypeError(`the list of addresses is empty; ${ADVICE}`);
  return lists.flatMap((list) => {
    if (typeof list !== "string") throw new TypeError(`an address is ${describe(list)}; ${ADVICE}`);
    checkNoSecret("an address", list);
    const text = unquote(list);
    return (PATH.test(text) ? text.split(",") : normalize(text).split(/[,;]/))
      .flatMap((part) => part.trim().split(/\s*\n\s*/))
      .flatMap((line) => (PATH.test(line) ? [line] : line.split(/\s+/)))
      .map((word) => parseAddress(unquote(word)));
  });
}

function parseAddress(text: string): string {
  if (text === "") throw new TypeError(`an address is empty; ${ADVICE}`);
  if (PATH.test(text)) {
    const path = text.replace(PATH, "");
    if (/^\/*$/.test(path)) throw invalid(text, "there is no path; write unix//run/lock.sock");
    return `unix/${path}`;
  }
  const address = normalize(text).replace(/^["']+|["']+$/g, "");
  if (address.includes("@")) {
    // The error does not quote the address, because it may contain a password.
    throw new TypeError(`an address must not have a name or a password before an @; ${ADVICE}`);
  }
  const [, scheme, rest = ""] = /^(.*?):\/\/(.*?)\/?$/.exec(address) ?? [];
  if (scheme === undefined) return parseHostAndPort(address.replace(/^tcp\//, ""));
  if (/^(tcp:|http:.*:\d+\/?$)/i.test(address)) return parseHostAndPort(rest);
  if (/^(https|tls|ssl)$/i.test(scheme)) {
    throw invalid(address, `an address does not turn TLS on; write ${rest} and set the tls option`);
  }
  throw invalid(address, `lock servers do not speak ${scheme}; ${ADVICE}`);
}

function parseHostAndPort(address: string): string {
  const match = HOST_AND_PORT.exec(address);
  if (!match) throw invalid(address, "write host:port, with an IPv6 address in brackets");
  const [, bracketed, host = bracketed, port = String(DEFAULT_PORT)] = match;
  if (!host || isPort(address)) throw invalid(address, `there is no host; ${ADVICE}`);
  if (!isIP(host) && (/^\d+\.[\d.]*$/.test(host) || !/^\w([\w.-]{0,251}[\w.])?$/.test(host))) {
    throw invalid(address, `the host is neither a name nor an IP address; ${ADVICE}`);
  }
  if (!isPort(port)) throw invalid(address, `the port is not a number from 1 to 65535; ${ADVICE}`);
  return `${host.includes(":") ? `[${host}]` : host}:${Number(port)}`;
}

function isPort(text: string): boolean {
  return /^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= 65535;
}

function invalid(address: string, problem: string): TypeError {
  return new TypeError(`address ${quote(address)}: ${problem}`);
}
