// Each test runs against the fake and against a real server.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import {
  ClientClosedError,
  LockClient,
  LockLostError,
  LockReleasedError,
  LockTimeoutError,
} from "../src/index.js";
import { FakeLockServer } from "../src/testing.js";
import { startServer, until } from "./support/server.js";

type Body = (a: LockClient, b: LockClient, pass: (time: number) => Promise<void>) => Promise<void>;

function contract(title: string, body: Body): void {
  test(`fake: ${title}`, () => {
    const server = new FakeLockServer();
    return body(server.client({ name: "a" }), server.client(), (time) => server.advance(time));
  });
  test(`real: ${title}`, async () => {
    await using server = await startServer();
    await using a = new LockClient(server.address, { name: "a" });
    await using b = new LockClient(server.address);
    await body(a, b, setTimeout);
  });
}

test("real: localhost may end with a dot", async () => {
  await using server = await startServer();
  await using locks = new LockClient(server.address.replace("127.0.0.1", "localhost."));
  assert.ok(await locks.tryAcquire("k"));
});

const queued = (client: LockClient, count: number) =>
  until(async () => (await client.query("k")).waiters === count);

contract("request holds the key only during its callback", async (a, b) => {
  const key = " ü\u2028 🔒 ";
  const result = await a.request(key, async (lock) => {
    assert.deepEqual([lock.name, lock.mode], [key, "exclusive"]);
    assert.ok(lock.token > Number.MAX_SAFE_INTEGER);
    assert.equal((await b.query(key)).token, lock.token);
    assert.equal((await b.holder(key))?.name, a.name);
    assert.equal(await b.request(key, { ifAvailable: true }, (none) => none), null);
    return 42;
  });
  assert.equal(result, 42);
  assert.deepEqual(await b.query(key), { token: null, leaseLeft: 0, waiters: 0 });
  assert.equal(await b.holder(key), null);
});

contract("waiters get the key in order", async (a, b) => {
  const first = await a.acquire("k");
  const second = b.request("k", (lock) => lock.token);
  await queued(a, 1);
  const third = b.request("k", (lock) => lock.token);
  await queued(a, 2);
  await first.release();
  assert.ok(first.token < (await second) && (await second) < (await third));
});

contract("a timeout does not run the callback", async (a, b, pass) => {
  await a.acquire("k");
  const request = b.request("k", { wait: 20 }, () => assert.fail());
  await Promise.all([assert.rejects(request, LockTimeoutError), pass(20)]);
});

contract("a waiting writer stops readers until it is aborted", async (a, b) => {
  await a.acquire("k", { mode: "shared" });
  const controller = new AbortController();
  const writer = b.acquire("k", { signal: controller.signal });
  await queued(a, 1);
  assert.equal(await a.tryAcquire("k", { mode: "shared" }), null);
  controller.abort("stop");
  await assert.rejects(writer, (reason) => reason === "stop");
  assert.equal((await a.acquire("k", { mode: "shared" })).mode, "shared");
});

contract("the smallest limit applies", async (a, b) => {
  await a.acquire("k", { limit: 2 });
  await a.acquire("k", { limit: 5 });
  assert.equal(await b.tryAcquire("k", { limit: 5 }), null);
  assert.equal((await b.holder("k"))?.holders, 2);
});

contract("several keys are acquired together or not at all", async (a, b) => {
  await using both = await a.acquire(["z", "y"]);
  assert.ok(both.tokenFor("y") < both.tokenFor("z"));
  assert.equal(await b.tryAcquire(["x", "y"], { atLeast: 120_000 }), null);
  await until(async () => (await b.holder("x")) === null);
});

contract("a detached lock can be renewed and released by its token", async (a, b, pass) => {
  const lock = await a.acquire("k");
  lock.detach();
  assert.throws(() => lock.check(), LockReleasedError);
  await a.close();
  await b.renew("k", String(lock.token), 10);
  const [next] = await Promise.all([b.acquire("k"), pass(10)]);
  await assert.rejects(b.renew("k", lock.token, 10), { code: "taken" });
  await b.release("k", next.token);
  await assert.rejects(next.renew(), LockLostError);
  assert.equal(next.signal.reason.reason, "not-held");
});

contract("atLeast outlasts the release", async (a, b) => {
  await a.request("k", { atLeast: 120_000 }, () => {});
  assert.ok((await b.query("k")).leaseLeft > 30_000);
});

contract("close releases locks and cancels waiters", async (a, b) => {
  const lock = await a.acquire("k");
  const waiter = assert.rejects(a.acquire("k"), ClientClosedError);
  await queued(b, 1);
  await Promise.all([a.close(), waiter]);
  assert.ok(lock.signal.reason instanceof ClientClosedError);
  assert.ok(await b.tryAcquire("k"));
  await assert.rejects(a.query("k"), ClientClosedError);
});

contract("a pool prefers the least used member, and then the earliest", async (a) => {
  const pool = { any: ["y", "x"] };
  for (const key of "yxyx") assert.equal((await a.acquire(pool, { limit: 2 })).key, key);

  assert.equal(await a.tryAcquire(pool, { limit: 2 }), null);
  await assert.rejects(a.acquire(pool, { wait: 0 }), { name: "LockTimeoutError", key: "{y,x}" });
});

contract("a caller that wants two members holds none and is not passed", async (a, b) => {
  const any = ["y", "x"];
  const busy = await b.acquire("x");
  const both = a.request({ any, take: 2 }, ({ locks }) => locks.map(({ key }) => key));
  await until(() => b.request({ any }, { ifAvailable: true }, (lock) => !lock));
  assert.equal((await b.query("y")).token, null);

  await busy.release();
  assert.deepEqual(await both, any);
});

contract("close releases all members of the largest pool", async (a, b) => {
  const any = Array.from({ length: 256 }, (_, i) => String(i).padStart(1024, "0"));
  await a.acquire({ any, take: 128 }, { mode: "shared" });
  await a.close();
  assert.ok(await b.tryAcquire({ any: any.slice(0, 128), take: 128 }));
});
