import { type Peer, VirtualNetwork } from "../../src/fake/network.js";
import { Table } from "../../src/fake/table.js";
import { type ClientOptions, LockClient } from "../../src/index.js";

/** A client in virtual time, with a server whose traffic the test can read and intercept. */
export class Stage {
  readonly sent: { at: number; line: string; peer: Peer }[] = [];
  /** Returns a reply of its own, "" to drop the request, or undefined to let the server answer. */
  intercept: (line: string, peer: Peer) => string | undefined = () => undefined;
  readonly network = new VirtualNetwork((peer, line) => this.#serve(peer, line));
  readonly clock = this.network.clock;
  readonly table = new Table(this.clock);
  readonly client: LockClient;

  constructor(addresses = "a", options: ClientOptions = {}) {
    this.network.instant = false;
    this.client = new LockClient(addresses, options, this.network);
  }

  requests(op: string) {
    return this.sent.filter(({ line }) => line.startsWith(op));
  }

  #serve(peer: Peer, line: string): void {
    // The question about abilities belongs to the hello, and is no renewal.
    const isQuestion = line.includes(" 0 can ");
    if (!isQuestion) this.sent.push({ at: this.clock.now(), line, peer });
    const reply = isQuestion ? undefined : this.intercept(line, peer);
    if (reply === undefined) this.table.serve(peer, line);
    else if (reply) peer.send(reply);
  }
}
