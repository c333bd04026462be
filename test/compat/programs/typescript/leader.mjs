// A leader is stopped, and its successor takes over.
import { EventEmitter, once } from "node:events";
import { LockClient } from "caddylock";
import { Election } from "caddylock/election";

const locks = LockClient.fromEnv();
const events = new EventEmitter();
const election = new Election(locks, "leader");
const running = election.run(async (term) => {
  events.emit("leading");
  await once(term.signal, "abort");
  console.log("stepping down");
});
await once(events, "leading");
await election.stop();
await running;
await locks.request("leader", { wait: 3000 }, () => console.log("taken over"));
await locks.close();

// > stepping down
// > taken over
