import assert from "node:assert/strict";
import { once } from "node:events";
import { beforeEach, test } from "node:test";
import {
  ClientClosedError,
  type Keys,
  type LockClient,
  type LockHandle,
  type LockOptions,
} from "../src/index.js";
import { FakeLockServer } from "../src/testing.js";

let server: FakeLockServer;
let locks: LockClient;
let rival: LockClient;
let warnings: string[];
beforeEach(() => {
  server = new FakeLockServer();
  warnings = [];
  locks = server.client({ logger: { warn: (message) => warnings.push(message) } });
  rival = server.client();
});

type Work = (lock: LockHandle) => Promise<unknown>;
type Block = (keys: Keys, options: LockOptions, work: Work) => Promise<unknown>;

const BLOCKS: Record<string, Block> = {
  request: (keys, options, work) => locks.request(keys, options, work),
  "await using": async (keys, options, work) => {
    await using lock = await locks.acquire(keys, options);
    await work(lock);
  },
};

/** Starts a block that ignores its signal. It must fail with ClientClosedError after leave. */
async function stubborn(block: Block, keys: Keys, options: LockOptions) {
  let finish = () => {};
  let ended: Promise<void>;
  const lock = await new Promise<LockHandle>((entered) => {
    const work: Work = (lock) =>
      new Promise<void>((resolve) => {
        finish = resolve;
        entered(lock);
      });
    ended = assert.rejects(block(keys, options, work), ClientClosedError);
  });
  const leave = () => {
    finish();
    return ended;
  };
  return { lock, leave };
}

for (const [form, block] of Object.entries(BLOCKS)) {
  for (const keys of ["k", ["j", "k"]]) {
    test(`close tells ${form} on ${keys}, renews it, and releases it when it ends`, async () => {
      const { lock, leave } = await stubborn(block, keys, { lease: 1000 });
      const closed = locks.close();
      assert.ok(lock.signal.reason instanceof ClientClosedError);
      assert.equal(lock.held, false);
      await server.advance(4000);
      assert.equal(await rival.tryAcquire("k"), null);
      await Promise.all([leave(), closed]);
      assert.ok(await rival.tryAcquire(keys));
      assert.deepEqual(warnings, []);
    });

    test(`close leaves ${keys} to expire if ${form} outlasts it`, async () => {
      const { leave } = await stubborn(block, keys, { lease: 30_000 });
      await Promise.all([locks.close(), server.advance(5000)]);
      assert.match(warnings.join(), /work still runs under .*"k"/);
      await leave();
      assert.equal((await rival.query("k")).leaseLeft, 25_000);
    });

    test(`a close in any microtask never frees ${keys} under ${form}`, async () => {
      let entered = 0;
      for (let steps = 0; steps < 60; steps++) {
        locks = server.client();
        const work = async () => {
          entered++;
          await server.advance(0);
          assert.ok(await rival.holder("k"));
        };
        const call = block(keys, {}, work).catch((e) => assert.equal(e.name, "ClientClosedError"));
        for (let i = 0; i < steps; i++) await null;
        await Promise.all([locks.close(), call]);
        assert.equal(await rival.holder("k"), null);
      }
      assert.ok(entered > 0);
    });
  }

  test(`atMost releases the key of ${form} while close waits`, async () => {
    const { leave } = await stubborn(block, "k", { atMost: 2000 });
    await Promise.all([locks.close(), server.advance(2000)]);
    assert.equal(await rival.holder("k"), null);
    await leave();
  });

  test(`close inside ${form} returns at its bound, and keeps the key`, async () => {
    const call = block("k", {}, () => Promise.all([locks.close(), server.advance(5000)]));
    await assert.rejects(call, ClientClosedError);
    assert.ok(await rival.holder("k"));
  });

  test(`close does not wait for ${form} whose holder has released the lock`, async () => {
    await block("k", {}, (lock) => lock.release().then(() => locks.close()));
    assert.equal(await rival.holder("k"), null);
  });
}

test("a holder can answer close with its own release", async () => {
  const lock = await locks.acquire("k");
  await Promise.all([once(lock.signal, "abort").then(() => lock.release()), locks.close()]);
  assert.equal(await rival.holder("k"), null);
});

test("close tells every holder before it releases a plain lock", async () => {
  await locks.acquire("first");
  const { signal } = await locks.acquire("second");
  const holderWhenTold = once(signal, "abort").then(() => rival.holder("first"));
  await locks.close();
  assert.ok(await holderWhenTold);
  assert.ok(await rival.tryAcquire(["first", "second"]));
});
