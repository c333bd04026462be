import { LockClient } from "caddylock";
import Redis from "ioredis";
import { Mutex } from "redis-semaphore";
import Redlock from "redlock";

const LEASE = 30_000;

function caddylock({ lock }) {
  const client = new LockClient(lock);
  return (key) => client.acquire(key, { lease: LEASE });
}

function redlock({ redis }, options = {}) {
  const client = new Redlock([new Redis(redis, options)], { retryCount: -1 });
  return (key) => client.acquire([key], LEASE);
}

function redisSemaphore({ redis }, options = {}) {
  const client = new Redis(redis, options);
  return async (key) => {
    const mutex = new Mutex(client, key, { lockTimeout: LEASE, acquireTimeout: Infinity });
    await mutex.acquire();
    return mutex;
  };
}

const PIPELINED = { enableAutoPipelining: true };

/** Each entry connects to its server, and returns a function that waits for the lock of a key. */
export const libraries = {
  caddylock,
  redlock,
  "redis-semaphore": redisSemaphore,
  "redlock, auto-pipelining": (servers) => redlock(servers, PIPELINED),
  "redis-semaphore, auto-pipelining": (servers) => redisSemaphore(servers, PIPELINED),
};
