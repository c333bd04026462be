// The core has no sockets and no real timers. It gets both from a Runtime, so the same code runs on
// Node (../node) and in the virtual time of the fake (../fake). All times are milliseconds.

import type { Clock } from "./clock.js";

/**
 * The errors of connections whose dial threw, on which TLS failed, or whose answer was not a lock
 * server's. They point to a wrong setting, which a longer wait does not mend. This is no subclass,
 * because callers see Node's own errors, with their codes.
 */
export const handshakeErrors = new WeakSet<Error>();

/** The sending side of a connection. */
export interface Transport {
  /** Whether the dial is waiting for the lookup of the host's name. */
  readonly lookingUp?: boolean;
  /** Whether the other side has accepted the connection. */
  readonly accepted?: boolean;
  /** Queues text. The writes of one turn of the event loop may leave together. */
  write(text: string): void;
  /** Sends the queued text if that is possible without waiting, and closes the connection. */
  close(): void;
}

/** The receiving side of a connection. No method of a Runtime or Transport calls it directly. */
export interface Receiver {
  onOpen(): void;
  onData(text: string): void;
  close(error: Error): void;
}

/** A client's reactions to events outside its connections. */
export interface Hooks {
  /** Reports whether a sleep of the machine could end a lock. */
  holdsLocks(): boolean;
  /** Timers are due, but a step of the program may block the event loop before they fire. */
  sendDuePings(): void;
  /** The locks of a key may have ended at the server. */
  recheck(key: string): void;
  /** The event loop is empty, and can still run new work. */
  beforeExit(): void;
  /** The process ends when this method returns. */
  atExit(): void;
}

/** The outside world of one client. */
export interface Runtime {
  readonly clock: Clock;
  /** Whether replies take no time, so that a lease starts exactly when its grant arrives. */
  readonly instant: boolean;
  dial(address: string, receiver: Receiver): Transport;
  /** Sets whether the client keeps the process running. */
  keepAlive(on: boolean): void;
  /** Registers the hooks, and returns a function that frees all resources of the runtime. */
  start(hooks: Hooks): () => void;
}
