import { LockClient } from "caddylock";

const locks = LockClient.fromEnv();

/**
 * Sends the report, at most once an hour.
 * @param {(signal: AbortSignal) => unknown} send
 * @returns {Promise<void>}
 */
export async function sendReport(send) {
  const options = { wait: 200, atLeast: 3_600_000 };
  await locks.request("billing/report", options, (lock) => send(lock.signal));
}
