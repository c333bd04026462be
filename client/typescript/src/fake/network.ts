import type { Hooks, Receiver, Runtime, Transport } from "../core/runtime.js";
import { VirtualClock } from "./clock.js";

/** The server's end of a connection in memory. */
export class Peer {
  open = true;
  /** The client ID from the hello. */
  client = "";
  /** Whether the client has named the ability "details". */
  wantsDetails = false;
  /** The keys and limits of a pool, until its request arrives. */
  members = new Map<string, string>();
  onClose: (() => void) | undefined;

  constructor(
    readonly address: string,
    private readonly receiver: Receiver,
  ) {}

  send(line: string): void {
    if (this.open) soon(() => this.receiver.onData(`${line}\n`));
  }

  cut(): void {
    this.open = false;
    soon(() => this.receiver.close(new Error("the fake server is disconnected")));
  }
}

/** A Runtime with virtual time, whose connections lead to a function. */
export class VirtualNetwork implements Runtime {
  readonly clock = new VirtualClock();
  readonly peers = new Set<Peer>();
  readonly clients = new Set<Hooks>();
  instant = true;
  reachable = true;
  /** Counts the clients that have a pending call. */
  #busy = 0;
  #onCalls: ((pending: boolean) => void) | undefined;

  constructor(private readonly serve: (peer: Peer, line: string) => void) {}

  dial(address: string, receiver: Receiver): Transport {
    const peer = new Peer(address, receiver);
    this.peers.add(peer);
    if (this.reachable) soon(() => receiver.onOpen());
    else peer.cut();
    return {
      write: (text) => {
        if (peer.open) this.serve(peer, text.slice(0, -1));
      },
      close: () => {
        peer.open = false;
        this.peers.delete(peer);
        peer.onClose?.();
      },
    };
  }

  /** Cuts all connections, and refuses new ones until reachable is set again. */
  disconnect(): void {
    this.reachable = false;
    for (const peer of this.peers) peer.cut();
  }

  keepAlive(on: boolean): void {
    this.#busy += on ? 1 : -1;
    this.#onCalls?.(this.#busy > 0);
  }

  /** Tells the watcher, now and after each change, whether any client has a pending call. */
  watchCalls(watcher: (pending: boolean) => void): void {
    this.#onCalls = watcher;
    watcher(this.#busy > 0);
  }

  start(hooks: Hooks): () => void {
    this.clients.add(hooks);
    return () => this.clients.delete(hooks);
  }
}

// Test frameworks can replace queueMicrotask, but not promises.
function soon(task: () => void): void {
  void Promise.resolve().then(task);
}
