// Results of a block that stand for later work.

import assert from "node:assert/strict";
import { once } from "node:events";
import { Socket } from "node:net";
import { Readable, Writable } from "node:stream";
import { test } from "node:test";
import { FakeLockServer } from "../src/testing.js";

test("values and open resources are returned as they are", async () => {
  const locks = new FakeLockServer().client();
  const cycle: unknown[] = [];
  cycle.push(cycle);
  const later = new Promise(() => {});
  const page = { data: [], async *[Symbol.asyncIterator]() {} };
  const open = [new Socket(), Readable.from([1]), new Writable(), setTimeout(() => {})];

  for (const value of [page, ...open, open, cycle, { later }, [later, "id"], () => {}]) {
    assert.equal(await locks.request("k", () => value), value);
    assert.equal(await locks.holder("k"), null);
  }
});

test("no returned row is read after the first", async () => {
  const locks = new FakeLockServer().client();
  for (const row of [{ id: 1 }, [1, "name"]]) {
    const rows = Object.defineProperty([row], 1, { get: assert.fail });
    assert.ok((await locks.request("k", () => rows)) === rows);
  }
});

test("the holes of a returned array are not read", async () => {
  const locks = new FakeLockServer().client();
  const byId: object[] = [];
  byId[100_000] = { id: 100_000 };
  let reads = 0;
  const counted = new Proxy(byId, {
    get(target, name) {
      reads++;
      return Reflect.get(target, name);
    },
  });
  assert.ok((await locks.request("k", () => counted)) === counted);
  assert.ok(reads < 20, `${reads} reads`);
});

test("the key is held until every promise of a returned collection has settled", async () => {
  const server = new FakeLockServer();
  const locks = server.client();
  const collections: ((work: Promise<unknown>[]) => unknown)[] = [
    (work) => work,
    (work) => [null, ...work, undefined],
    (work) => Object.assign([], { 7: work[0], 9: work[1] }),
    (work) => [new Set(work)],
    (work) => [Promise.resolve(work)],
    (work) => new Map(work.entries()),
  ];

  for (const collect of collections) {
    const gate = new EventTarget();
    const block = () => collect([Promise.reject(new RangeError()), once(gate, "open")]);
    const failed = assert.rejects(locks.request("k", block), RangeError);
    await server.advance(60_000);
    assert.ok(await locks.holder("k"));

    gate.dispatchEvent(new Event("open"));
    await failed;
    assert.equal(await locks.holder("k"), null);
  }

  const work = [Promise.resolve(1)];
  assert.equal(await locks.request("k", () => work), work);
});
