/**
 * A lock server in memory, for the tests of your own code.
 *
 * @packageDocumentation
 */

import { LockClient } from "./client.js";
import { MAX_TIME } from "./core/wire.js";
import { install } from "./fake/install.js";
import { Listener } from "./fake/listener.js";
import { VirtualNetwork } from "./fake/network.js";
import { Table } from "./fake/table.js";
import { checkKey, describe, positiveTime } from "./input/values.js";
import type { ClientOptions } from "./types.js";

/** After an outage, every client has redialled within this time. */
const RECOVERY_TIME = 5000;

/**
 * A lock server in memory, whose time moves only by {@link advance}. It has no access rules and no
 * limits. Until {@link listen} it uses no sockets and no real timers. Neither it nor its clients
 * need to be closed. The fake timers and dates of Jest and `node:test` do not affect any client.
 */
export class FakeLockServer implements AsyncDisposable {
  readonly #network = new VirtualNetwork((peer, line) => this.#table.serve(peer, line));
  readonly #table: Table = new Table(this.#network.clock);
  #listener: Listener | undefined;
  #uninstall: (() => void) | undefined;

  /** Returns a real `LockClient` of this server. Use several to play several processes. */
  client(options: ClientOptions = {}): LockClient {
    // Pings would only slow down a long advance.
    return new LockClient("fake", { pingInterval: MAX_TIME, ...options }, this.#network);
  }

  /**
   * Listens on a loopback port, by default a free one, and returns the address for `LOCK_ADDR`. The
   * port does not keep the process running, and answers only while its event loop runs.
   *
   * From now on the server's time also follows the real time. Clients on the port keep their own
   * clocks, so they do not renew during {@link advance}, and notice {@link expire} when they renew.
   *
   * Start workers with `spawn` or `fork`, because `spawnSync` blocks the event loop.
   */
  async listen(port = 0): Promise<string> {
    if (!Number.isInteger(port) || port < 0 || port > 65_535) {
      throw new RangeError(`the port must be an integer from 0 to 65535, not ${describe(port)}`);
    }
    if (this.#listener) {
      throw new Error(`the fake already listens on ${await this.#listener.address}`);
    }

    this.#listener = new Listener(this.#network, port);
    try {
      return await this.#listener.address;
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  /**
   * Serves code that makes its own client from the environment. The fake listens, so waits end in
   * real time. It sets `LOCK_ADDR`, and turns off the variables for TLS and access tokens.
   *
   * `LockClient.fromEnv` then returns clients in memory, which notice {@link expire} at once. Their
   * default for `unavailableAfter` is 300. Child processes use the port.
   *
   * A client that `fromEnv` has made for a real server sends its new calls to the fake, until
   * {@link close}. It keeps its connections and the locks that it already holds. So if a module
   * takes a lock when it loads, import it afterwards:
   *
   * ```js
   * await server.install();
   * const app = await import("./app.js");
   * ```
   */
  async install(): Promise<void> {
    const address = await (this.#listener?.address ?? this.listen());
    this.#uninstall?.();
    this.#uninstall = install(address, (options) => this.client(options));
  }

  /**
   * Prepares for the next test. It ends an outage, advances by 5 seconds, and expires all locks,
   * even with `atLeast`. The clients stay usable, and an acquire that still waits gets its turn.
   */
  async reset(): Promise<void> {
    this.reconnect();
    await this.advance(RECOVERY_TIME);
    for (const key of this.#table.keys()) await this.expire(key);
  }

  /** Undoes {@link listen} and {@link install}. The locks and the clients in memory stay. */
  async close(): Promise<void> {
    this.#uninstall?.();
    this.#uninstall = undefined;
    const listener = this.#listener;
    this.#listener = undefined;
    await listener?.close();
  }

  /** Closes the port at the end of `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /**
   * Moves the time of the server and its clients forward by this many milliseconds. Renewals,
   * expiries and timeouts happen in order. With 0 it only lets the pending calls run.
   *
   * A call can reject meanwhile, so attach its assertion first, as in
   * `await Promise.all([assert.rejects(call), server.advance(5000)])`.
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
