// Takes a lock at a name with two IP addresses. support/addresses.ts runs it.
//
//   addresses.mjs '{"addresses": ["127.0.0.1", "::1"], "step": 300}'

import dns from "node:dns";
import net from "node:net";
import process from "node:process";
import { LockClient } from "caddylock";

const { addresses, step = 0, attemptTime, dialTimeout, leavesOpen } = JSON.parse(process.argv[2]);
if (attemptTime) net.setDefaultAutoSelectFamilyAttemptTimeout(attemptTime);

// A long step follows the start of each attempt. The runtime then runs its timers before it sees
// that the socket has connected, as it would with a distant server.
dns.lookup = (_host, { all }, callback) => {
  const found = addresses.map((address) => ({ address, family: net.isIP(address) }));
  setImmediate(() => {
    if (all) callback(null, found);
    else callback(null, found[0].address, found[0].family);
    queueMicrotask(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, step));
  });
};

const port = process.env.LOCK_ADDR.split(":")[1];
const locks = new LockClient(`lock.test:${port}`, { dialTimeout, unavailableAfter: 30_000 });
await locks.request("k", (lock) => console.log(`token ${lock.token}`));
if (!leavesOpen) await locks.close();
