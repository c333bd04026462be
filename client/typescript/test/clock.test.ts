// The timers of a client on Node's event loop.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Timer } from "../src/core/clock.js";
import { NodeClock } from "../src/node/clock.js";

test("a timer that falls due while the event loop is blocked fires in the next turn", async () => {
  const clock = new NodeClock();
  for (let round = 0; round < 20; round++) {
    let turn = 0;
    const turns: number[] = [];
    const late = new Timer(() => turns.push(turn));
    const blocking = new Timer(() => {
      turns.push(turn);
      clock.set(late, clock.now() + 1);
      while (clock.now() <= late.due);
    });
    clock.set(blocking, clock.now());
    for (; turns.length < 2; turn++) await setImmediate();
    assert.equal(Number(turns[1]) - Number(turns[0]), 1);
  }
  clock.stop();
});

test("a ping's deadline that passes in a step waits until the sockets have been read", async () => {
  const clock = new NodeClock();
  let turn = 0;
  const turns: number[] = [];
  const deadline = new Timer(() => turns.push(turn));
  clock.beforeTimers = () => {
    clock.beforeTimers = () => {};
    clock.set(deadline, clock.now() + 1);
    while (clock.now() <= deadline.due);
  };
  clock.set(new Timer(() => turns.push(turn)), clock.now());
  for (; turns.length < 2; turn++) await setImmediate();
  assert.equal(Number(turns[1]) - Number(turns[0]), 1);
  clock.stop();
});
