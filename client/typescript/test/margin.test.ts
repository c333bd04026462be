import assert from "node:assert/strict";
import { test } from "node:test";
import { LossReason } from "../src/index.js";
import { FakeLockServer } from "../src/testing.js";

test("a holder is told its margin before the lease ends, and the key stays locked", async () => {
  const server = new FakeLockServer();
  const { signal, token } = await server.client().acquire("k", { margin: 5000 });
  server.disconnect();

  await server.advance(24_999);
  assert.equal(signal.aborted, false);
  await server.advance(1);
  assert.equal(signal.reason.reason, LossReason.LeaseOver);

  server.reconnect();
  await server.advance(4999);
  assert.equal((await server.client().holder("k"))?.token, token);
});

test("a lock with a margin survives an outage of two thirds of its lease", async () => {
  for (const before of [0, 2499, 9999]) {
    const server = new FakeLockServer();
    const lock = await server.client().acquire("k", { margin: 7500 });
    await server.advance(before);

    server.disconnect();
    await server.advance(19_000);
    server.reconnect();

    await server.advance(30_000);
    lock.check();
  }
});

test("a margin is capped only while the lease is too short for it", async () => {
  for (const [lease, toldAfter] of [
    [4000, 3000],
    [40_000, 35_000],
  ] as const) {
    const server = new FakeLockServer();
    const lock = await server.client().acquire("k", { margin: 5000, renew: false });
    await lock.renew(1000);
    await lock.renew(lease);

    await server.advance(toldAfter - 1);
    assert.equal(lock.held, true);
    await server.advance(1);
    assert.equal(lock.held, false);
  }
});
