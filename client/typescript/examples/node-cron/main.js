import { LockClient } from "caddylock";
import { scheduleOnce } from "./schedule.js";

const digest = {
  key: "billing/digest",
  schedule: "*/10 * * * * *",
  atLeast: 5000,
  monitor: 60_000,
};

scheduleOnce(LockClient.fromEnv({ logger: { warn: console.warn } }), digest, (lock) => {
  console.log(`sending the digest with token ${lock.token}`);
});
