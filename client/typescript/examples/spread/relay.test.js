// Copy these tests for the work of your own spread. The first stops a replica within a batch.
//
// No fake can kill one replica, so they say nothing about a crash. A crash repeats a batch.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { FakeLockServer } from "caddylock/testing";
import { startRelay } from "./relay.js";

const SHARD = "billing/outbox/3";
const MESSAGES = ["a", "b", "c", "d", "e", "f"];

/** An outbox with two batches in one shard. Its first send ends only when the test calls goOn. */
function slowOutbox() {
  let goOn;
  const mayEnd = new Promise((resolve) => {
    goOn = resolve;
  });
  return {
    goOn,
    sent: [],
    unsent: MESSAGES,
    async next(shard) {
      return shard === SHARD ? this.unsent.slice(0, 3) : [];
    },
    async send(message) {
      this.sent.push(message);
      await mayEnd;
    },
    async markSent(batch) {
      this.unsent = this.unsent.filter((message) => !batch.includes(message));
    },
  };
}

/** Waits until a condition holds. The replicas poll on the fake's clock, so that must move too. */
async function until(t, server, holds) {
  while (!holds()) {
    await server.advance(100);
    await sleep(10, null, { signal: t.signal });
  }
}

test("a handover sends each message once", { timeout: 30_000 }, async (t) => {
  const [server, outbox] = [new FakeLockServer(), slowOutbox()];
  const leaving = startRelay(server.client(), outbox);
  await until(t, server, () => outbox.sent.length > 0);

  const stopped = leaving.stop();
  const successor = startRelay(server.client(), outbox);
  t.after(() => successor.stop());
  outbox.goOn();
  await stopped;
  await until(t, server, () => outbox.unsent.length === 0);
  assert.deepEqual(outbox.sent, MESSAGES);
});

test("a loss stops a batch before its next message", { timeout: 30_000 }, async (t) => {
  const logged = t.mock.method(console, "error", () => {});
  const [server, outbox] = [new FakeLockServer(), slowOutbox()];
  const replica = startRelay(server.client(), outbox);
  await until(t, server, () => outbox.sent.length > 0);

  await server.expire(SHARD);
  outbox.goOn();
  await replica.stop();
  assert.deepEqual([outbox.sent, outbox.unsent], [["a"], MESSAGES]);
  assert.equal(logged.mock.calls[0].arguments[0].name, "LockLostError");
});
