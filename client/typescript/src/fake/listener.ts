import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { MAX_LINE } from "../core/wire.js";
import { SleepAwareTime } from "../node/time.js";
import { clearTimeout, setInterval } from "../node/timers.js";
import type { VirtualNetwork } from "./network.js";

const HOST = "127.0.0.1";
/** How often the virtual time catches up with the real time. */
const TICK = 5;

const TIME = "\\d+(\\.\\d+)?";
const LIMIT = "(/(\\d+|\\*))?";
const FACTS = "(\\+[a-z0-9-]+(=[!-*,-~]+)?)*";
/** The requests of the official clients. The table trusts its input, so nothing else may reach it. */
const REQUESTS = [
  "P(#\\d+)?",
  "[HX](#\\d+)? .+",
  `A#\\d+${FACTS} ${TIME}${LIMIT} (try|${TIME}) .+`,
  `K#\\d+${FACTS} \\d+ (${TIME}|can|who${LIMIT}) .+`,
  "K(#\\d+)? 0 ready -",
  `[RC]#\\d+${FACTS} \\d+ .+`,
  "L (\\d+|\\*) .+",
  `Q(#\\d+)?${FACTS} .+`,
];
const REQUEST = new RegExp(`^(${REQUESTS.join("|")})$`, "s");
const MALFORMED = "E malformed the fake serves only the tagged requests of client libraries\n";

/** Joins TCP connections to a virtual network, and makes its clock follow the real time. */
export class Listener {
  /** Resolves when the port is open. */
  readonly address: Promise<string>;

  readonly #server = createServer({ noDelay: true }, (socket) => this.#serve(socket)).unref();
  readonly #sockets = new Set<Socket>();
  readonly #ticker: NodeJS.Timeout;
  readonly #realTime = new SleepAwareTime(() => {});
  #caughtUpAt = this.#realTime.now();
  /** Resolves when all actions given to #inRealTime have run. */
  #queue = Promise.resolve();

  constructor(
    private readonly network: VirtualNetwork,
    port: number,
  ) {
    this.address = once(this.#server.listen(port, HOST), "listening").then(
      () => `${HOST}:${(this.#server.address() as AddressInfo).port}`,
    );

    // A call of a client in memory may now wait for the real time, or for another process.
    this.#ticker = setInterval(() => this.#inRealTime(() => {}), TICK);
    network.watchCalls((pending) => (pending ? this.#ticker.ref() : this.#ticker.unref()));
  }

  async close(): Promise<void> {
    clearTimeout(this.#ticker);
    await this.address.catch(() => {});

    for (const socket of this.#sockets) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #serve(socket: Socket): void {
    const transport = this.network.dial(HOST, {
      onOpen: () => {},
      onData: (text) => socket.write(text),
      close: () => socket.destroy(),
    });

    this.#sockets.add(socket);
    socket.unref().setEncoding("utf8");
    socket.on("error", () => {}); // "close" follows
    socket.on("close", () => {
      this.#sockets.delete(socket);
      this.#inRealTime(() => transport.close());
    });

    let unfinished = "";
    socket.on("data", (text) => {
      const lines = (unfinished + text).split(/\r?\n/);
      unfinished = lines.pop() ?? "";

      if (unfinished.length > MAX_LINE || !lines.every((line) => REQUEST.test(line))) {
        socket.end(MALFORMED, () => socket.destroy());
        return;
      }
      this.#inRealTime(() => {
        for (const line of lines) transport.write(`${line}\n`);
      });
    });
  }

  /** Moves the clock before an action, because a lease that began in the past would end too early. */
  #inRealTime(action: () => void): void {
    this.#queue = this.#queue.then(async () => {
      const before = this.#caughtUpAt;
      this.#caughtUpAt = this.#realTime.now();
      await this.network.clock.advance(this.#caughtUpAt - before);
      action();
    });
  }
}
