// The time that a dial may take, the lookups that dials share, and names with several addresses.

import assert from "node:assert/strict";
import dns from "node:dns";
import { test } from "node:test";
import { Timer } from "../src/core/clock.js";
import type { Receiver, Transport } from "../src/core/runtime.js";
import { VirtualClock } from "../src/fake/clock.js";
import { VirtualNetwork } from "../src/fake/network.js";
import { Table } from "../src/fake/table.js";
import { type ClientOptions, LockClient, LockUnavailableError } from "../src/index.js";
import { SocketTransport } from "../src/node/socket.js";
import { testAddresses } from "./support/addresses.js";
import { startServer } from "./support/server.js";

const PAST_SILENT_NAME_SERVER = 5010;
const LOOKUP_FAILED = /timed out looking up the host's name/;

/** A clock whose timers can fire late. */
class BlockableClock extends VirtualClock {
  #blocked = 0;

  override now(): number {
    return super.now() + this.#blocked;
  }

  /** Plays a turn of the event loop in which the program has a long step. */
  block(time: number): void {
    this.#blocked += time;
    while (this.nextDue <= this.now()) this.fireNext();
  }

  /** Plays two long steps, between which Node finds timers due. Only those fire afterwards. */
  blockTwice(time: number, between: () => void): void {
    this.#blocked += time;
    const found = this.now();
    between();
    this.#blocked += time;
    while (this.nextDue <= found) this.fireNext();
  }
}

/** Each dial spends some time on its lookup, and then meets a server that is up or silent. */
class SlowNetwork extends VirtualNetwork {
  override readonly clock = new BlockableClock();
  readonly table = new Table(this.clock);
  closedDials = 0;

  constructor(
    private readonly lookupTime: number,
    private readonly server: "up" | "silent",
  ) {
    super((peer, line) => this.table.serve(peer, line));
  }

  override dial(address: string, receiver: Receiver): Transport {
    let inner: Transport | undefined;
    const lookup = new Timer(() => {
      transport.lookingUp = false;
      if (this.server === "up") inner = super.dial(address, receiver);
    });
    const transport = {
      lookingUp: true,
      write: (text: string) => inner?.write(text),
      close: () => {
        this.closedDials++;
        this.clock.clear(lookup);
        inner?.close();
      },
    };
    this.clock.set(lookup, this.clock.now() + this.lookupTime);
    return transport;
  }
}

/** No dial gets an answer. The server accepts each after a time. */
class SilentNetwork extends VirtualNetwork {
  override readonly clock = new BlockableClock();
  dials: Receiver[] = [];

  constructor(private readonly acceptsAfter: number) {
    super(() => {});
  }

  override dial(_address: string, receiver: Receiver): Transport {
    const { clock } = this;
    const acceptedAt = clock.now() + this.acceptsAfter;
    this.dials.push(receiver);
    return {
      get accepted() {
        return clock.now() >= acceptedAt;
      },
      write: () => {},
      close: () => {},
    };
  }
}

for (const [acceptsAfter, laterDials] of [
  [0, 3],
  [4000, 18],
  [Infinity, 18],
] as const) {
  test(`${laterDials} dials follow a round that is accepted after ${acceptsAfter} ms`, async () => {
    const network = new SilentNetwork(acceptsAfter);
    new LockClient("a", { unavailableAfter: 60_000 }, network).acquire("k").catch(() => {});
    await network.clock.advance(4900);
    assert.equal(network.dials.length, 6);
    await network.clock.advance(15_000);
    assert.equal(network.dials.length, 6 + laterDials);
  });
}

test("a dial that the server closes while the program is blocked is not unanswered", async () => {
  const network = new SilentNetwork(0);
  new LockClient("a", { unavailableAfter: 60_000 }, network).acquire("k").catch(() => {});
  const first = network.dials;
  network.clock.block(11_000);
  await network.clock.advance(0);
  network.dials = [];
  for (const dial of first.slice(0, 2)) dial.close(new Error("the server closed the connection"));
  for (let step = 0; step < 49; step++) {
    network.clock.block(100);
    await network.clock.advance(0);
  }
  assert.equal(network.dials.length, 6);
});

test("the first call gets spares after the unanswered rounds of an idle client", async () => {
  const network = new SilentNetwork(0);
  const client = new LockClient("a", { unavailableAfter: 60_000 }, network);
  await network.clock.advance(7000);
  network.dials = [];
  client.acquire("k").catch(() => {});
  await network.clock.advance(4900);
  assert.equal(network.dials.length, 6);
  await network.clock.advance(10_000);
  assert.equal(network.dials.length, 6 + 2);
});

test("calls fail after five seconds while a link stands aside", async () => {
  const network = new SilentNetwork(0);
  const client = new LockClient("a", {}, network);
  for (let call = 0; call < 30; call++) {
    let failure: unknown;
    client.acquire("k").catch((error) => {
      failure = error;
    });
    await network.clock.advance(5250);
    assert.ok(failure instanceof LockUnavailableError, `call ${call}`);
    await network.clock.advance(750);
  }
});

test("the first call outlasts a slow lookup", async () => {
  const network = new SlowNetwork(PAST_SILENT_NAME_SERVER, "up");
  const lock = new LockClient("a", {}, network).acquire("k");
  await network.clock.advance(PAST_SILENT_NAME_SERVER);
  assert.ok((await lock).held);
});

test("the client connects after a slow lookup although a call gives up", async () => {
  const network = new SlowNetwork(PAST_SILENT_NAME_SERVER, "up");
  const client = new LockClient("a", { unavailableAfter: 0 }, network);
  const failed = assert.rejects(client.acquire("k"), LockUnavailableError);
  await network.clock.advance(PAST_SILENT_NAME_SERVER);
  await failed;
  assert.ok((await client.acquire("k")).held);
});

const LIMITS: [lookup: number, options: ClientOptions, after: number, message: RegExp][] = [
  [1e6, {}, 8000, LOOKUP_FAILED],
  [2000, {}, 8000, /no connection within 8000 ms/],
  [900, {}, 5000, /no connection within 5000 ms/],
  [1e6, { dialTimeout: 5000 }, 5000, LOOKUP_FAILED],
  [1e6, { unavailableAfter: 5000 }, 5000, LOOKUP_FAILED],
];

for (const [lookup, options, after, message] of LIMITS) {
  test(`a lookup of ${lookup} ms with ${JSON.stringify(options)} fails at ${after}`, async () => {
    const network = new SlowNetwork(lookup, "silent");
    const call = new LockClient("a", options, network).acquire("k");
    const failedAt = assert.rejects(call, message).then(() => network.clock.now());
    await network.clock.advance(10_000);
    assert.equal(await failedAt, after);
  });
}

test("a dial outlasts long steps of the program, but not forever", () => {
  const network = new SlowNetwork(0, "silent");
  new LockClient("a", {}, network);
  for (let turn = 0; turn < 9; turn++) network.clock.block(4000);
  assert.equal(network.closedDials, 0);
  network.clock.block(4000);
  assert.equal(network.closedDials, 2);
});

test("a server does not look silent if a long step follows an early ping", async () => {
  const network = new SlowNetwork(0, "up");
  new LockClient("a", {}, network);
  await network.clock.advance(1);
  network.clock.blockTwice(6000, () => {
    for (const client of network.clients) client.sendDuePings();
  });
  assert.equal(network.peers.size, 2);
  assert.equal(network.closedDials, 0);
});

test("late timers do not add up", () => {
  const network = new SlowNetwork(0, "silent");
  const { clock } = network;
  new LockClient("a", {}, network);
  while (network.closedDials === 0) clock.block(clock.nextDue - clock.now() + 100);
  assert.equal(clock.now(), 5100);
});

test("an access token without TLS goes only to names of the loopback", async (t) => {
  await using server = await startServer();
  t.mock.method(dns, "lookup", (host: string, _: unknown, done: (...result: unknown[]) => void) => {
    const ips = host === "here.test" ? ["0.0.0.0", "127.0.0.1"] : ["0.0.0.0"];
    const found = ips.map((address) => ({ address, family: 4 }));
    setImmediate(done, null, found);
  });
  const clientOf = (host: string) =>
    new LockClient(server.address.replace("127.0.0.1", host), { accessToken: "s".repeat(32) });

  await using here = clientOf("here.test");
  assert.equal(await here.holder("k"), null);
  await using elsewhere = clientOf("elsewhere.test");
  await assert.rejects(elsewhere.holder("k"), {
    name: "LockRefusedError",
    message: /elsewhere.test unencrypted.*tls: false/,
  });
});

test("dials share the running lookup of a name, and keep no result", async (t) => {
  const lookups: { host: string; fail: (error: Error) => void }[] = [];
  t.mock.method(dns, "lookup", (host: string, _: unknown, fail: (error: Error) => void) => {
    lookups.push({ host, fail });
  });
  const failures: Promise<Error>[] = [];
  const dial = (address: string) => {
    const receiver: Receiver = { onOpen() {}, onData() {}, close() {} };
    failures.push(new Promise((resolve) => Object.assign(receiver, { close: resolve })));
    return new SocketTransport(address, undefined, receiver);
  };
  const hosts = () => lookups.map(({ host }) => host);

  const transports = ["a.test:1", "a.test:2", "b.test:1"].map(dial);
  assert.deepEqual(hosts(), ["a.test", "b.test"]);
  assert.ok(transports.every(({ lookingUp }) => lookingUp));

  for (const { fail } of lookups) fail(new Error("unknown"));
  for (const failure of failures) assert.equal((await failure).message, "unknown");
  assert.ok(transports.every(({ lookingUp }) => !lookingUp));

  dial("a.test:1").close();
  assert.deepEqual(hosts(), ["a.test", "b.test", "a.test"]);
});

for (const [thrown, named] of [
  [new (class BlockingCall extends Error {})(), "BlockingCall"],
  [new TypeError("no lookups in tests"), "TypeError: no lookups in tests"],
  ["forbidden", '"forbidden"'],
] as const) {
  test(`a call names ${named} if that exception ended its dials`, async (t) => {
    t.mock.method(dns, "lookup", () => {
      throw thrown;
    });
    await using locks = new LockClient("localhost:1", { unavailableAfter: 0 });
    await assert.rejects(locks.acquire("k"), (error: LockUnavailableError) => {
      assert.equal(error.message, `no lock server available: localhost:1: the dial threw ${named}`);
      return error.failures.get("localhost:1")?.cause === thrown;
    });
  });
}

test("a name with several IP addresses", (t) =>
  testAddresses(t, "test/consumer", process.execPath));
