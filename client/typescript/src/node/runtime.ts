import type { Hooks, Receiver, Runtime, Transport } from "../core/runtime.js";
import type { TlsSettings } from "../input/tls.js";
import { NodeClock } from "./clock.js";
import { SocketTransport } from "./socket.js";
import { clearTimeout, MAX_DELAY, setInterval } from "./timers.js";

// All open clients share one pair of listeners, because Node warns at the eleventh.
const clients = new Set<Hooks>();

function beforeExit(): void {
  for (const client of clients) client.beforeExit();
}

function atExit(): void {
  for (const client of clients) client.atExit();
}

/** Connects a client to Node's sockets, timers and process. */
export class NodeRuntime implements Runtime {
  readonly clock = new NodeClock();
  readonly instant = false;
  /** The only handle of the client that ever keeps the process running. */
  readonly #anchor = setInterval(() => {}, MAX_DELAY).unref();

  constructor(
    private readonly tls: TlsSettings | undefined,
    private readonly dialTimeout: number,
    private readonly onlyLoopback = false,
  ) {}

  dial(address: string, receiver: Receiver): Transport {
    return new SocketTransport(address, this.tls, receiver, this.dialTimeout, this.onlyLoopback);
  }

  keepAlive(on: boolean): void {
    if (on) this.#anchor.ref();
    else this.#anchor.unref();
  }

  start(hooks: Hooks): () => void {
    if (clients.size === 0) process.on("beforeExit", beforeExit).on("exit", atExit);
    clients.add(hooks);
    this.clock.watchful = () => hooks.holdsLocks();
    this.clock.beforeTimers = () => hooks.sendDuePings();
    return () => {
      clients.delete(hooks);
      if (clients.size === 0) process.off("beforeExit", beforeExit).off("exit", atExit);
      clearTimeout(this.#anchor);
      this.clock.stop();
    };
  }
}
