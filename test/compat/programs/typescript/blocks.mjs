// Callers count under a lock, a block fails, and a scheduled job runs once. The process ends without close.
import { setTimeout as sleep } from "node:timers/promises";
import { LockClient } from "caddylock";

const locks = LockClient.fromEnv();
let count = 0;
async function increment() {
  const before = count;
  await sleep(1);
  count = before + 1;
}
await Promise.all(Array.from({ length: 40 }, () => locks.request("counter", increment)));
console.log(`count ${count}`);

const report = (error) => console.log(error.name);
await locks.request("job", () => JSON.parse("{")).catch(report);
await locks.request("job", () => locks.acquire("job", { wait: 100 })).catch(report);

const once = { ifAvailable: true, atLeast: 300_000 };
for (let i = 0; i < 2; i++) {
  console.log(await locks.request("job", once, (lock) => (lock ? "ran" : "skipped")));
}

// > count 40
// > SyntaxError
// > LockTimeoutError
// > ran
// > skipped
