import assert from "node:assert/strict";
import { getEventListeners, once } from "node:events";
import { beforeEach, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { inspect } from "node:util";
import {
  type LockClient,
  LockLostError,
  LockTimeoutError,
  LockUnavailableError,
} from "../src/index.js";
import { FakeLockServer } from "../src/testing.js";

let server: FakeLockServer;
let locks: LockClient;
beforeEach(() => {
  server = new FakeLockServer();
  locks = server.client({ name: "job" });
});

for (const keys of ["k", ["j", "k"]]) {
  test(`await using throws the loss of ${keys} exactly once`, async () => {
    for (const checks of [false, true]) {
      await assert.rejects(async () => {
        await using lock = await locks.acquire(keys);
        await server.expire("k");
        if (checks) lock.check();
      }, LockLostError);
    }
    assert.equal(await locks.holder("j"), null);
  });

  test(`request reports the loss of ${keys} instead of the AbortError that it caused`, async () => {
    const request = locks.request(keys, ({ signal }) => setTimeout(600_000, 0, { signal }));
    await Promise.all([assert.rejects(request, LockLostError), server.expire("k")]);
  });

  test(`an abort in any microtask leaves ${keys} either returned or free`, async () => {
    const outcomes = new Set<boolean>();
    for (let steps = 0; steps < 40; steps++) {
      const controller = new AbortController();
      const call = locks.acquire(keys, { signal: controller.signal }).catch(() => null);
      for (let i = 0; i < steps; i++) await null;
      controller.abort();
      const lock = await call;
      outcomes.add(lock === null);
      lock?.check();
      await lock?.release();
      assert.deepEqual([await locks.holder("j"), await locks.holder("k")], [null, null]);
    }
    assert.equal(outcomes.size, 2);
  });

  test(`a close in any microtask leaves ${keys} free`, async () => {
    for (let steps = 0; steps < 40; steps++) {
      const client = server.client();
      const call = client
        .request(keys, (lock) => void assert.ok(lock.held))
        .catch((error) => {
          assert.equal(error.name, "ClientClosedError");
        });
      for (let i = 0; i < steps; i++) await null;
      await Promise.all([client.close(), call]);
      assert.deepEqual([await locks.holder("j"), await locks.holder("k")], [null, null]);
    }
  });
}

test("a close in an abort listener waits for the close that caused the abort", async (t) => {
  const closed = t.mock.fn();
  const { signal } = await locks.acquire("k");
  signal.addEventListener("abort", () => void locks.close().then(closed));
  server.disconnect();
  void locks.close();
  await server.advance(4999);
  assert.equal(closed.mock.callCount(), 0);
  await server.advance(1);
  assert.equal(closed.mock.callCount(), 1);
});

test("a close in an abort listener does not hide the loss from release", async () => {
  const lock = await locks.acquire("k");
  lock.signal.addEventListener("abort", () => void locks.close());
  await server.expire("k");
  await assert.rejects(lock.release(), LockLostError);
});

test("the callback's own error wins over a loss", async () => {
  const request = locks.request("k", async () => {
    await server.expire("k");
    throw new SyntaxError();
  });
  await assert.rejects(request, SyntaxError);
});

test("ifAvailable does not hide a timeout inside the callback", async () => {
  const request = locks.request("k", { ifAvailable: true }, () => locks.acquire("k", { wait: 0 }));
  await assert.rejects(request, LockTimeoutError);
});

test("a timeout names the holder, also in JSON", async () => {
  const { token } = await locks.acquire("k");
  await server.advance(250_000);
  const error = await locks.acquire("k", { wait: 0 }).catch((error) => error);
  assert.match(error.message, /held by job on .* for 4 min$/);
  assert.equal(JSON.parse(JSON.stringify(error)).holder.token, String(token));
});

test("waiters share one listener on their signal, and remove it", async () => {
  const { signal } = new AbortController();
  const lock = await locks.acquire("k");
  const waiters = Array.from({ length: 50 }, () => locks.request("k", { signal }, () => {}));
  await server.advance(0);
  assert.equal(getEventListeners(signal, "abort").length, 1);
  await Promise.all([lock.release(), ...waiters]);
  assert.equal(getEventListeners(signal, "abort").length, 0);
});

test("atMost frees the key while the work hangs", async () => {
  const lock = await locks.acquire("k", { atMost: 45_000 });
  await server.advance(44_999);
  lock.check();
  await server.advance(1);
  assert.equal(await locks.holder("k"), null);
  assert.throws(() => lock.check(), { reason: "held-too-long" });
});

test("a lock survives a short outage, and expires in a long one", async () => {
  const lock = await locks.acquire("k");
  server.disconnect();
  await Promise.all([
    assert.rejects(locks.query("k"), LockUnavailableError),
    server.advance(25_000),
  ]);
  server.reconnect();
  await server.advance(25_000);
  lock.check();
  server.disconnect();
  await Promise.all([once(lock.signal, "abort"), server.advance(30_000)]);
  await assert.rejects(lock.release(), { reason: "expired" });
});

test("in the fake, a wait does not change the lease that follows", async () => {
  await locks.acquire("k", { lease: 50, renew: false });
  const [lock] = await Promise.all([
    locks.acquire("k", { lease: 1000, renew: false }),
    server.advance(50),
  ]);
  assert.equal(lock.leaseLeft, 1000);
});

test("the fake works under mocked timers", async (t) => {
  t.mock.timers.enable();
  const lock = await locks.acquire("k", { renew: false });
  await server.advance(30_000);
  assert.equal(lock.held, false);
});

test("a logger that throws does no harm", async (t) => {
  const warn = t.mock.fn((_: string) => assert.fail());
  await server.client({ logger: { warn } }).acquire("k");
  await server.expire("k");
  assert.match(warn.mock.calls[0]?.arguments[0] ?? "", /lock on "k" .* lost/);
});

test("printing a client or a lock does not reveal the access token", async () => {
  const client = server.client({ accessToken: "secret".repeat(5) });
  const lock = await client.acquire("k");
  const values = [client, lock, { ...lock }, await client.acquire(["a", "b"])];
  assert.doesNotMatch(inspect(values, { depth: null }) + JSON.stringify(values), /secret/);
});
