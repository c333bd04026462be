// Runs the loads that test/bench asks for, through this client and the Redis lock libraries.
// It lists its libraries, and then answers each line "INDEX CALLERS MILLISECONDS" of its input.

import { fork } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { blocks } from "./blocks.js";
import { libraries } from "./libraries.js";

if (!process.env.LOCK_ADDR) {
  console.error("LOCK_ADDR is not set; run: go run -C test/bench . -run libraries");
  process.exit(1);
}

function say(...fields) {
  console.log(["bench", ...fields].join("\t"));
}

async function startWorker(name) {
  const child = fork(new URL("worker.js", import.meta.url), [name], {
    stdio: ["ignore", "inherit", "inherit", "ipc"],
  });
  child.on("exit", (status) => status === 0 || process.exit(1));
  await once(child, "message");
  say("library", `TypeScript, Node ${Number.parseInt(process.versions.node, 10)}`, name);
  return child;
}

/** @returns {string[]} */
function names() {
  if (process.env.BENCH_LOADS === "blocks") return Object.keys(blocks);
  return process.env.REDIS_ADDR ? Object.keys(libraries) : ["caddylock"];
}

const workers = [];
for (const name of names()) workers.push(await startWorker(name));
say("ready");
for await (const line of createInterface({ input: process.stdin })) {
  const [index, callers, time] = line.split(" ").map(Number);
  workers[index].send({ callers, time });
  const [{ pairs, seconds }] = await once(workers[index], "message");
  say(pairs, seconds);
}
for (const worker of workers) worker.disconnect();
