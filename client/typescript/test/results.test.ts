// Results of a block that stand for later work.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { Readable, Writable } from "node:stream";
import { test } from "node:test";
import { FakeLockServer } from "../src/testing.js";

test("a result whose work would run after the release is refused", async () => {
  const locks = new FakeLockServer().client();
  const results: [RegExp, () => unknown][] = [
    [/an Observable.*lastValueFrom/, () => ({ subscribe() {}, pipe() {} })],
    [/subscription/, () => ({ unsubscribe() {}, closed: false })],
    [/lazy iterator/, () => ({ [Symbol.toStringTag]: "Iterator Helper" })],
    [/stream/, () => Readable.from([1])],
    [/stream/, () => new Writable()],
    [/stream/, () => new ReadableStream()],
    [/async iterable/, () => ({ [Symbol.asyncIterator]() {} })],
    [/running process/, () => spawn(process.execPath, ["--version"])],
    [/timer/, () => setTimeout(() => {})],
    // biome-ignore lint/suspicious/noThenProperty: this stands for a lazy query
    [/Promise.all/, () => [{ then: assert.fail }]],
  ];

  for (const [message, result] of results) {
    for (const callback of [result, async () => [result()], () => [Promise.resolve(result())]]) {
      await assert.rejects(locks.request("k", callback), { name: "TypeError", message });
      assert.equal(await locks.holder("k"), null);
    }
  }
});

test("values, finished work and wrapped work are returned as they are", async () => {
  const locks = new FakeLockServer().client();
  const finished = Readable.from([]).resume();
  await once(finished, "close");
  const cycle: unknown[] = [];
  cycle.push(cycle);
  const messageBus = { subscribe() {}, unsubscribe() {} };
  const wrapped = { stream: Readable.from([1]), later: new Promise(() => {}) };

  for (const value of [finished, cycle, messageBus, wrapped, Buffer.from("x"), () => {}]) {
    assert.equal(await locks.request("k", () => value), value);
  }
});

test("the key is held until every promise of a returned collection has settled", async () => {
  const server = new FakeLockServer();
  const locks = server.client();
  const collections: ((work: Promise<unknown>[]) => unknown)[] = [
    (work) => work,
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
