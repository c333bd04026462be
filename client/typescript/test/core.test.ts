// Exact times and long timeouts, which the conformance suite cannot check in real time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Timer } from "../src/core/clock.js";
import { acquireArgs, parseMessage } from "../src/core/wire.js";
import { VirtualClock } from "../src/fake/clock.js";
import { LockLostError, LockUnavailableError } from "../src/index.js";
import { SleepAwareTime } from "../src/node/time.js";
import { Stage } from "./support/stage.js";

test("timers fire in order after any mix of moves and clears", async () => {
  const clock = new VirtualClock();
  const fired: number[] = [];
  const timers = Array.from({ length: 200 }, () => new Timer(() => fired.push(clock.now())));
  for (let i = 1, seed = 1; i < 3000; i++) {
    seed = (seed * 48271) % 2147483647;
    clock.set(timers[seed % 200] as Timer, i % 5 === 0 ? Infinity : 1 + (seed % 997));
  }
  const expected = timers.map(({ due }) => due).filter(Number.isFinite);
  await clock.advance(1000);
  assert.deepEqual(
    fired,
    expected.sort((a, b) => a - b),
  );
});

test("the clock adds forward jumps of the wall clock, and ignores backward ones", () => {
  let [monotonic, lead, pause] = [0, 1e12, 0];
  const wall = () => {
    monotonic += pause;
    pause = 0;
    return monotonic + lead;
  };
  const time = new SleepAwareTime(
    () => {},
    () => monotonic,
    wall,
  );
  lead += 32_000;
  assert.equal(time.now(), 32_000);
  lead -= 3_600_000;
  assert.equal(time.now(), 32_000);
  pause = 500; // the process pauses between its readings of the two clocks
  assert.deepEqual([time.now(), time.now()], [32_500, 32_500]);
});

test("times are rounded up and capped, and a short wait never becomes unlimited", () => {
  assert.equal(acquireArgs(1001, 1, 0.01), "1.001 0.001");
  assert.equal(acquireArgs(1, 5, 1e30), "0.001/5 2147483648");
});

test("lines outside the protocol are rejected", () => {
  for (const line of ["", "A#1 x k", "A#1 5", "Q 1 x 0 k", "W x 1 1 - k", "HTTP/1.1 400", "M a"]) {
    assert.equal(parseMessage(line), undefined, line);
  }
});

test("a lock is renewed after each third of its current lease", async () => {
  const stage = new Stage();
  const lock = await stage.client.acquire("k");
  await stage.clock.advance(21_000);
  await lock.renew(3000);
  await stage.clock.advance(1000);
  assert.deepEqual(
    stage.requests("K").map(({ at }) => at),
    [10_000, 20_000, 21_000, 22_000],
  );
});

test("concurrent renewals apply in order", async () => {
  const { client } = new Stage();
  const lock = await client.acquire("k");
  await Promise.all([lock.renew(100), lock.renew(9000), lock.renew(500)]);
  assert.deepEqual([lock.leaseLeft, (await client.query("k")).leaseLeft], [500, 500]);
});

test("an unanswered shorter renewal shortens the deadline", async () => {
  const stage = new Stage();
  const lock = await stage.client.acquire("k");
  stage.intercept = () => "";
  const lost = assert.rejects(lock.renew(2000), LockLostError);
  await stage.clock.advance(500);
  assert.equal(lock.leaseLeft, 1500);
  await Promise.all([lost, stage.clock.advance(1500)]);
});

test("a try whose grant arrives after its lease does not return a lock", async () => {
  const stage = new Stage();
  stage.intercept = (line) => (line.startsWith("A") ? "" : undefined);
  const call = stage.client.tryAcquire("k", { lease: 100 });
  await stage.clock.advance(100);
  for (const { peer, line } of stage.requests("A")) stage.table.serve(peer, line);
  await assert.rejects(call, { reason: "expired" });
});

test("a release fails after 5 seconds of silence, and completes in the background", async () => {
  const stage = new Stage();
  const lock = await stage.client.acquire("k", { lease: 600_000 });
  stage.intercept = () => "";
  const failedAt = assert
    .rejects(lock.release(), LockUnavailableError)
    .then(() => stage.clock.now());
  await stage.clock.advance(60_000);
  assert.equal(await failedAt, 5000);
  stage.intercept = () => undefined;
  await stage.clock.advance(20_000);
  assert.equal(await stage.client.holder("k"), null);
});

test("close takes 5 seconds with a silent server, and leaves no timer or connection", async () => {
  const stage = new Stage();
  await stage.client.acquire("k");
  stage.table.expire("k");
  stage.intercept = () => "";
  const calls = Promise.allSettled([stage.client.acquire("k"), stage.client.query("k")]);
  await Promise.all([stage.client.close(), calls, stage.clock.advance(5000)]);
  assert.deepEqual([stage.clock.nextDue, stage.network.peers.size], [Infinity, 0]);
});

test("an older active node is used 15 seconds after the newer one vanished", async () => {
  const stage = new Stage("a,b", { unavailableAfter: Infinity });
  stage.intercept = (_, { address }) => (address === "b:7301" ? "H lock/1 active - 2" : undefined);
  await stage.clock.advance(0);
  stage.network.reachable = false;
  for (const peer of stage.network.peers) if (peer.address === "b:7301") peer.cut();
  const grantedAt = stage.client.acquire("k").then(() => stage.clock.now());
  await stage.clock.advance(15_200);
  assert.ok((await grantedAt) >= 15_000);
});
