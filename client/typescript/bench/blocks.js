import { LockClient } from "caddylock";

// test/bench/blocks.go explains these values.
const PLACES = 8;
const AT_LEAST = 20;

const MEMBERS = Array.from({ length: PLACES }, (_, i) => `gpu/${i}`);
const SCHEDULED = { ifAvailable: true, atLeast: AT_LEAST };
let runs = 0;

/** @param {object | null} lock */
function work(lock) {
  if (!lock) throw new Error("the key of a scheduled block was held");
}

/** @type {Record<string, (client: LockClient, ownKey: string) => Promise<void>>} */
export const blocks = {
  "a plain lock": (client, ownKey) => client.request(ownKey, work),
  "a semaphore": (client) => client.request("slots", { limit: PLACES }, work),
  "a pool": (client) => client.request({ any: MEMBERS }, work),
  "a schedule": (client) => client.request(`job/${runs++}`, SCHEDULED, work),
};

/**
 * Connects, and returns a function that runs one empty block.
 * @param {string} name
 * @param {string} address
 * @returns {(ownKey: string) => Promise<void>}
 */
export function openBlock(name, address) {
  const client = new LockClient(address);
  return (ownKey) => blocks[name](client, ownKey);
}
