import * as net from "node:net";
import { StringDecoder } from "node:string_decoder";
import * as tls from "node:tls";
import { isNativeError } from "node:util/types";
import { handshakeErrors, type Receiver, type Transport } from "../core/runtime.js";
import { LockRefusedError } from "../errors.js";
import { endpointOf } from "../input/addresses.js";
import type { TlsSettings } from "../input/tls.js";
import { describe } from "../input/values.js";
import { sharedLookup } from "./lookup.js";
import { loopbackLookup } from "./loopback.js";
import { nextTick } from "./timers.js";

const READ_BUFFER_BYTES = 64 * 1024;
/** The time for each IP address of a host, unless the dial is short or the program has set more. */
const ATTEMPT_TIME = 1000;
/** A short dial is divided into this many attempts, so that it still passes silent addresses. */
const ATTEMPTS_IN_A_DIAL = 5;
// This is a copy, because programs replace the function to turn the check off for other libraries.
const { checkServerIdentity } = tls;

/** A TCP, TLS or Unix connection that does not keep the process running. */
export class SocketTransport implements Transport {
  lookingUp = false;
  accepted = false;

  readonly #socket: net.Socket;
  #queued = "";
  #answered = false;

  constructor(
    address: string,
    secure: TlsSettings | undefined,
    receiver: Receiver,
    dialTimeout = Infinity,
    onlyLoopback = false,
  ) {
    const buffer = Buffer.allocUnsafe(READ_BUFFER_BYTES);
    const decoder = new StringDecoder();
    const callback = (length: number) => {
      this.#answered = true;
      receiver.onData(decoder.write(buffer.subarray(0, length)));
      return true;
    };
    const fail = (cause: Error) => {
      const error = this.#answered ? cause : explain(cause, secure);
      if (this.accepted && !this.#answered && !wasClosed(cause)) handshakeErrors.add(error);
      receiver.close(error);
    };
    const lookupOf = (host: string) =>
      onlyLoopback ? loopbackLookup(host, this.#lookUp) : this.#lookUp;
    this.#socket = connect(address, secure, { buffer, callback }, lookupOf, dialTimeout)
      .setNoDelay()
      .unref()
      .once("connect", () => {
        this.accepted = true;
        this.#socket.unref(); // Node forgets the first call when it tries another IP address.
      })
      .once(secure ? "secureConnect" : "connect", () => receiver.onOpen())
      .on("error", fail)
      .on("end", () => fail(new ClosedByServer()));
  }

  // A tick runs after the pending promise jobs, so all callers that one read woke share one write.
  write(text: string): void {
    if (this.#queued === "") nextTick(this.#flush);
    this.#queued += text;
  }

  close(): void {
    this.#flush();
    this.#socket.destroy();
  }

  readonly #lookUp: net.LookupFunction = (host, options, callback) => {
    this.lookingUp = true;
    sharedLookup(host, options, (...result) => {
      this.lookingUp = false;
      callback(...result);
    });
  };

  readonly #flush = (): void => {
    if (this.#queued !== "" && this.#socket.writable) this.#socket.write(this.#queued);
    this.#queued = "";
  };
}

class ClosedByServer extends Error {
  override message = "the server closed the connection";
}

/** Reports whether the other side hung up, as a proxy does while its server is down. */
function wasClosed(error: NodeJS.ErrnoException): boolean {
  return error instanceof ClosedByServer || error.code === "ECONNRESET" || error.code === "EPIPE";
}

/**
 * Returns how long a dial waits for one IP address of a host before it tries the next. Node abandons
 * each address but the last after 250 ms, which is too soon for a distant server or a busy event
 * loop. If the last address has no route, as is common with IPv6, then every dial would fail.
 */
function attemptTime(dialTimeout: number): number {
  const own = Math.min(ATTEMPT_TIME, Math.ceil(dialTimeout / ATTEMPTS_IN_A_DIAL));
  return Math.max(own, net.getDefaultAutoSelectFamilyAttemptTimeout());
}

/** Opens a socket. It reports every failure as an event, including those that Node throws. */
function connect(
  address: string,
  secure: TlsSettings | undefined,
  onread: net.OnReadOpts,
  lookupOf: (host: string) => net.LookupFunction,
  dialTimeout: number,
): net.Socket {
  try {
    const endpoint = endpointOf(address);
    if (!endpoint) throw new Error("not an address");
    // A hosts file lists localhost without the dot. Other names keep it, or search domains apply.
    if ("host" in endpoint) endpoint.host = endpoint.host.replace(/(?<=^localhost)\.$/i, "");
    const autoSelectFamilyAttemptTimeout = attemptTime(dialTimeout);
    const lookup = "host" in endpoint ? lookupOf(endpoint.host) : undefined;
    const options = { ...endpoint, onread, lookup, autoSelectFamilyAttemptTimeout };
    if (!secure) return net.connect(options);
    // Neither SNI nor certificates have the dot at the end of an absolute name.
    const name = (secure.servername || ("host" in endpoint ? endpoint.host : "")).replace(
      /\.$/,
      "",
    );
    return tls.connect({
      ...options,
      secureContext: secure.context(),
      rejectUnauthorized: true, // the default follows NODE_TLS_REJECT_UNAUTHORIZED
      servername: net.isIP(name) ? "" : name, // SNI cannot carry an IP address
      checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate),
    });
  } catch (error) {
    return new net.Socket().destroy(error instanceof LockRefusedError ? error : nameThrown(error));
  }
}

/** Names an exception that ended a dial. Its message alone may be empty, or seem to be the server's. */
function nameThrown(cause: unknown): Error {
  const parts = isNativeError(cause) ? [cause.constructor.name, cause.message] : [describe(cause)];
  const error = new Error(`the dial threw ${parts.filter(Boolean).join(": ")}`, { cause });
  handshakeErrors.add(error);
  return error;
}

/** Adds the likely cause to a failure before the first reply. */
function explain(cause: NodeJS.ErrnoException, secure: TlsSettings | undefined): Error {
  // A host with several IP addresses fails with an AggregateError that has no message.
  const { errors = [cause], reason } = cause as { errors?: Error[]; reason?: string };
  let message = reason ? `TLS: ${reason}` : errors.map((error) => error.message).join(", ");
  if (cause instanceof ClosedByServer || /ECONNRESET|WRONG_VERSION/.test(cause.code ?? "")) {
    message += secure ? " (the server may not speak TLS)" : " (no reply: it may expect TLS)";
  }
  return message === cause.message ? cause : new Error(message, { cause });
}
