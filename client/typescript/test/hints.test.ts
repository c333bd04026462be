// What the client tells its user: refusals of mistakes, warnings, events and JSON.

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { beforeEach, test } from "node:test";
import { type LockClient, type LockEvent, LossReason } from "../src/index.js";
import { FakeLockServer } from "../src/testing.js";

let server: FakeLockServer;
let locks: LockClient;
let warnings: string[];
let events: LockEvent[];
const logger = { warn: (message: string) => warnings.push(message) };
beforeEach(() => {
  server = new FakeLockServer();
  [warnings, events] = [[], []];
  locks = server.client({ logger, hook: (event) => events.push(event) });
});

const json = (value: unknown) => JSON.parse(JSON.stringify(value));
const errorOf = (call: Promise<unknown>) => call.then(assert.fail as never, (error) => error);

test("generator functions are refused before the acquire", async () => {
  for (const body of [function* () {}, async function* () {}]) {
    for (const callback of [body, body.bind(null)] as (() => unknown)[]) {
      await assert.rejects(locks.request("k", callback), /TypeError: .*generator function/);
    }
  }
  assert.deepEqual(events, []);
});

test("a callback that returns a generator is refused, and its key is freed", async () => {
  const compiled = () => ({ next() {}, throw() {}, return() {} });
  for (const body of [function* () {}, async function* () {}, compiled]) {
    for (const callback of [() => body(), async () => body()] as (() => unknown)[]) {
      await assert.rejects(locks.request("k", callback), /TypeError: .*return a generator/);
      assert.equal(await locks.holder("k"), null);
    }
  }
  assert.deepEqual([...(await locks.request("k", () => [1].values()))], [1]);
  assert.deepEqual(await locks.request("k", () => ({ next: 2 })), { next: 2 });
});

test("a lease that looks like seconds works, with one warning and a hint in its loss", async () => {
  await locks.request("k", { lease: 30 }, () => server.advance(100));
  const lock = await locks.acquire("k", { lease: 30 });
  assert.deepEqual(warnings, [
    "caddylock: lease is only 30 milliseconds; for 30 seconds, write 30000",
  ]);
  server.disconnect();
  await server.advance(30);
  assert.match(lock.signal.reason.message, /lease is only 30 milliseconds/);
});

test("other times that look like seconds get the hint too", async () => {
  const lock = await locks.acquire("k", { atLeast: 60, atMost: 300 });
  const timeout = errorOf(server.client().acquire("k", { wait: 10 }));
  await lock.renew(600);
  await server.advance(300);
  assert.match(warnings.join(), /atLeast is only 60 .*atMost is only 300 .*lease is only 600 /);
  assert.match(lock.signal.reason.message, /atMost is only 300 milliseconds/);
  assert.match((await timeout).message, /wait is only 10 milliseconds/);
});

test("waiting for a key that the client holds warns once, and the timeout says so", async () => {
  await locks.acquire("k");
  const waits = ["k", ["j", "k"]].map((keys) => errorOf(locks.acquire(keys, { wait: 1000 })));
  await server.advance(1000);
  for (const wait of waits) assert.match((await wait).message, /held by this client/);
  assert.equal(warnings.filter((warning) => warning.includes("not reentrant")).length, 1);
});

test("a try, a released key and a semaphore with room cause no warning", async () => {
  await locks.request("k", () => locks.tryAcquire("k"));
  await locks.acquire("k", { limit: 2 });
  await locks.acquire("k", { mode: "shared" });
  assert.deepEqual(warnings, []);
  const error = await errorOf(locks.acquire("k", { mode: "shared", wait: 0 }));
  assert.match(error.message, /held by this client/);
});

test("the hook gets each step with its duration and its error", async () => {
  await server.client().acquire("k", { lease: 2000, renew: false });
  await locks.tryAcquire("k");
  const job = locks.request("k", () => server.advance(15_000));
  await server.advance(2000);
  await job;
  await locks.acquire("k");
  await server.expire("k");
  assert.deepEqual(
    json(events).map((e: LockEvent) => [e.kind, e.duration, !!e.token, Object(e.error).name]),
    [
      ["acquire", 0, false, "LockTimeoutError"],
      ["acquire", 2000, true, undefined],
      ["renew", 0, true, undefined],
      ["hold", 15_000, true, undefined],
      ["release", 0, true, undefined],
      ["acquire", 0, true, undefined],
      ["hold", 0, true, "LockLostError"],
      ["renew", 0, true, "LockLostError"],
    ],
  );
});

test("the hook runs in the async context of the acquire", async () => {
  const storage = new AsyncLocalStorage<string>();
  const seen = new Set<string>();
  const client = server.client({ hook: ({ key }) => seen.add(`${key} ${storage.getStore()}`) });
  for (const key of ["a", "b"]) await storage.run(key, () => client.acquire(key));
  await server.advance(10_000);
  await client.close();
  assert.deepEqual([...seen], ["a a", "b b"]);
});

test("a hook that throws or rejects is logged, and harms no lock", async () => {
  for (const hook of [() => assert.fail("broken"), async () => assert.fail("broken")]) {
    warnings = [];
    assert.equal(await server.client({ logger, hook }).request("k", (lock) => lock.held), true);
    await server.advance(0);
    assert.deepEqual(warnings, Array(3).fill("caddylock: the hook failed: broken"));
  }
});

test("results, locks and errors have a JSON form, with tokens as strings", async () => {
  const all = await locks.acquire(["k"]);
  const token = String(all.tokenFor("k"));
  const status = await locks.query("k");
  assert.equal(status.leaseLeft, 30_000);
  assert.deepEqual(json(status), { token, leaseLeft: 30_000, waiters: 0 });
  assert.equal(json(await locks.holder("k")).token, token);
  assert.equal(json(all).locks[0].token, token);
  assert.equal(json(await errorOf(locks.release("k", 7n))).token, "7");
  server.disconnect();
  const [unavailable] = await Promise.all([errorOf(locks.query("k")), server.advance(30_000)]);
  assert.match(json(unavailable).failures["fake:7301"].message, /disconnected/);
  const lost = json(all.signal.reason);
  assert.deepEqual([lost.token, lost.reason], [token, LossReason.LeaseOver]);
  assert.match(lost.message, /fake:7301: .*disconnected/);
});

test("a key with a replacement character locks, with one warning for each client", async () => {
  const key = "depot/Malm\uFFFD";
  await locks.request("depot/Malmö", () => {});
  assert.deepEqual(warnings, []);
  const uses = [
    (client: LockClient) => client.request(key, () => {}),
    (client: LockClient) => client.request(["a", key], () => {}),
    (client: LockClient) => client.request({ any: ["a", key] }, () => {}),
    (client: LockClient) => client.query(key),
  ];
  for (const use of uses) {
    const client = server.client({ logger });
    await use(client);
    await use(client);
    assert.equal(warnings.length, 1);
    assert.match(String(warnings.pop()), /depot\/Malm.*U\+FFFD.*locale/);
  }
});

test("without a logger, the warning of a replacement character goes to the console", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  await server.client().request("\uFFFD", () => {});
  assert.equal(warn.mock.callCount(), 1);
});
