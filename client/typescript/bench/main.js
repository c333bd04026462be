// Compares the client with the Redis lock libraries. Run it with `check.sh bench`.

import { fork, spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { startServer, until } from "../build/test/support/server.js";
import { libraries } from "./libraries.js";

const ROUNDS = 5;
const seconds = Number(process.env.BENCH_SECONDS || 45);
if (!(seconds > 0)) throw new RangeError("BENCH_SECONDS must be a positive number");

async function startRedis() {
  const probe = createServer().listen(0, "127.0.0.1");
  await once(probe, "listening");
  const { port } = probe.address();
  await once(probe.close(), "close");
  const child = spawn("redis-server", ["--bind", "127.0.0.1", "--port", port, "--save", ""]);
  process.on("exit", () => child.kill());
  let log = "";
  child.stdout.on("data", (text) => {
    log += text;
  });
  await until(() => log.includes("Ready to accept"));
  return `127.0.0.1:${port}`;
}

function startWorker(name, addresses) {
  const child = fork(new URL("worker.js", import.meta.url), [name, ...addresses], {
    execArgv: ["--expose-gc"],
  });
  child.on("exit", (status) => status === 0 || process.exit(1));
  const measure = async (task) => {
    child.send(task);
    return (await once(child, "message"))[0];
  };
  const stop = () => {
    child.disconnect();
    return once(child, "exit");
  };
  return { name, measure, stop };
}

async function compareThroughput(workers, callers, total) {
  const time = total / (ROUNDS + 1) / workers.length;
  const rates = workers.map(() => []);
  for (let round = 0; round <= ROUNDS; round++) {
    for (const [i, worker] of workers.entries())
      rates[i].push(await worker.measure({ callers, time }));
  }
  // The first round only warms up.
  const medians = rates.map((list) => list.slice(1).sort((a, b) => a - b)[ROUNDS >> 1]);
  console.log(`\nacquire + release, ${callers} at a time, median of ${ROUNDS} rounds`);
  for (const [i, { name }] of workers.entries()) {
    const ratio = i > 0 ? `  caddylock: ${(medians[0] / medians[i]).toFixed(2)}x` : "";
    console.log(`${name.padEnd(34)}${medians[i].toFixed(0).padStart(7)} pairs/s${ratio}`);
  }
}

async function compareWaiting(names, addresses, total) {
  console.log("\n1,000 waiting acquires, in the client's process");
  for (const name of names) {
    const worker = startWorker(name, addresses);
    const { percent, bytes } = await worker.measure({ waiters: 1000, time: total / names.length });
    await worker.stop();
    const heap = `${(bytes / 1e6).toFixed(1)} MB of heap`;
    console.log(`${name.padEnd(34)}${percent.toFixed(2).padStart(7)}% of a core  ${heap}`);
  }
}

const addresses = [(await startServer()).address, await startRedis()];
const workers = Object.keys(libraries).map((name) => startWorker(name, addresses));
console.log(`Node ${process.version}`);
for (const callers of [1, 64]) await compareThroughput(workers, callers, seconds * 380);
await Promise.all(workers.map((worker) => worker.stop()));
await compareWaiting(["caddylock", "redlock", "redis-semaphore"], addresses, seconds * 190);
process.exit();
