import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeLockServer } from "caddylock/testing";
import { startOutbox } from "./outbox.js";

const SHARD = "billing/outbox/3";

/** An outbox with two messages in each batch. A send ends only when the test settles it. */
function slowOutbox() {
  const sends = [];
  return {
    sendsOf: (key) => sends.filter((send) => send.key === key),
    next: async (key) => [key, key],
    send: (key, token, signal) =>
      new Promise((resolve, reject) => sends.push({ key, token, signal, resolve, reject })),
  };
}

test("the work on a shard stops at its loss", async (t) => {
  const logged = t.mock.method(console, "error", () => {});
  const [server, outbox] = [new FakeLockServer(), slowOutbox()];
  startOutbox(server.client(), outbox);
  await server.expire(SHARD);

  for (const { signal, resolve } of outbox.sendsOf(SHARD)) resolve(assert.ok(signal.aborted));
  await server.advance(0);
  assert.equal(outbox.sendsOf(SHARD).length, 2);
  assert.equal(logged.mock.calls[0].arguments[0].name, "LockLostError");
});

test("a shard stays locked until all its sends have ended, although one has failed", async (t) => {
  const logged = t.mock.method(console, "error", () => {});
  const [server, outbox] = [new FakeLockServer(), slowOutbox()];
  const locks = server.client();
  startOutbox(locks, outbox);
  await server.advance(0);
  const [failing, slow] = outbox.sendsOf(SHARD);

  failing.reject(new Error("the broker is down"));
  await server.advance(0);
  assert.equal((await locks.holder(SHARD)).token, slow.token);
  slow.resolve();
  await server.advance(0);
  assert.equal(await locks.holder(SHARD), null);
  assert.equal(logged.mock.calls[0].arguments[0].message, "the broker is down");
});
