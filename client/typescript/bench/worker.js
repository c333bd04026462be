// Measures one library. Each has its own process, so that they share no heap and no compiled code.

import { libraries } from "./libraries.js";

const acquire = libraries[process.argv[2]]({
  lock: process.env.LOCK_ADDR,
  redis: process.env.REDIS_ADDR,
});

async function measure({ callers, time }) {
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
  return { pairs, seconds: (performance.now() - start) / 1000 };
}

process.on("message", async (load) => process.send(await measure(load)));
process.on("disconnect", () => process.exit());
process.send("ready");
