/**
 * A lock server in memory, for the tests of your own code.
 *
 * @packageDocumentation
 */

import { LockClient } from "./client.js";
import { MAX_TIME } from "./core/wire.js";
import { VirtualNetwork } from "./fake/network.js";
import { Table } from "./fake/table.js";
import { checkKey, positiveTime } from "./input/values.js";
import type { ClientOptions } from "./types.js";

/**
 * A lock server in memory, whose time moves only by {@link advance}. It has no access rules and no
 * limits. It uses no sockets and no real timers, so neither it nor its clients need to be closed.
 */
export class FakeLockServer {
  readonly #network = new VirtualNetwork((peer, line) => this.#table.serve(peer, line));
  readonly #table: Table = new Table(this.#network.clock);

  /** Returns a real `LockClient` of this server. Use several to play several processes. */
  client(options: ClientOptions = {}): LockClient {
    // Pings would only slow down a long advance.
    return new LockClient("fake", { pingInterval: MAX_TIME, ...options }, this.#network);
  }

  /**
   * Moves the time of the server and its clients forward by this many milliseconds. Renewals,
   * expiries and timeouts happen in order. With 0 it only lets the pending calls run.
   */
  async advance(time: number): Promise<void> {
    await this.#network.clock.advance(time === 0 ? 0 : positiveTime("time", time));
  }

  /** Ends the locks of a key. Unless the server is disconnected, their holders notice at once. */
  async expire(key: string): Promise<void> {
    checkKey(key);
    await this.advance(0);
    for (const client of this.#network.clients) client.recheck(key);
    this.#table.expire(key);
    await this.advance(0);
  }

  /** Makes the server unreachable. Calls fail and locks expire as the time advances. */
  disconnect(): void {
    this.#network.disconnect();
  }

  /** Makes the server reachable again. Clients redial as the time advances. */
  reconnect(): void {
    this.#network.reachable = true;
  }
}
