// Measures one load. Each has its own process, so that they share no heap and no compiled code.

import { blocks, openBlock } from "./blocks.js";
import { libraries } from "./libraries.js";

/**
 * @param {string} name
 * @returns {(key: string) => Promise<unknown>}
 */
function open(name) {
  if (name in blocks) return openBlock(name, process.env.LOCK_ADDR);
  const acquire = libraries[name]({ lock: process.env.LOCK_ADDR, redis: process.env.REDIS_ADDR });
  return async (key) => await (await acquire(key)).release();
}

const pair = open(process.argv[2]);

async function measure({ callers, time }) {
  const start = performance.now();
  let pairs = 0;
  const caller = async (_, i) => {
    const key = `bench/${i}`;
    do {
      await pair(key);
      pairs++;
    } while (performance.now() - start < time);
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return { pairs, seconds: (performance.now() - start) / 1000 };
}

process.on("message", async (load) => process.send(await measure(load)));
process.on("disconnect", () => process.exit());
process.send("ready");
