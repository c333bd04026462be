// Measures one library. Each has its own process, so that they share no heap and no compiled code.

import { setTimeout } from "node:timers/promises";
import { libraries } from "./libraries.js";

const [name, lock, redis] = process.argv.slice(2);
const acquire = libraries[name]({ lock, redis });

async function pairsPerSecond({ callers, time }) {
  const start = performance.now();
  let pairs = 0;
  const caller = async (_, i) => {
    const key = `bench/${i}`;
    do {
      await (await acquire(key)).release();
      pairs++;
    } while (performance.now() - start < time);
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return (1000 * pairs) / (performance.now() - start);
}

function heapUsed() {
  globalThis.gc();
  return process.memoryUsage().heapUsed;
}

async function costOfWaiting({ waiters, time }) {
  await acquire(name);
  const before = heapUsed();
  for (let i = 0; i < waiters; i++) void acquire(name);
  await setTimeout(time / 4);
  const [start, usage] = [performance.now(), process.cpuUsage()];
  await setTimeout(time);
  const { user, system } = process.cpuUsage(usage);
  const percent = (user + system) / 10 / (performance.now() - start);
  return { percent, bytes: heapUsed() - before };
}

process.on("message", async (task) => {
  process.send(await (task.waiters ? costOfWaiting(task) : pairsPerSecond(task)));
});
process.on("disconnect", () => process.exit());
