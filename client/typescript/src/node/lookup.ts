import dns from "node:dns";
import type { LookupFunction } from "node:net";

type Callback = Parameters<LookupFunction>[2];

/** The callbacks of each running lookup, for all clients of the process. */
const running = new Map<string, Callback[]>();

/**
 * Is like dns.lookup, but joins a running lookup of the same name. Node runs only two lookups at
 * once, and cannot cancel one. So with a slow name server, the lookups of abandoned dials would
 * delay new dials and the program's own lookups.
 */
export const sharedLookup: LookupFunction = (host, options, callback) => {
  const key = JSON.stringify([host, options]);
  const joined = running.get(key);
  if (joined) {
    joined.push(callback);
    return;
  }

  const callbacks = [callback];
  running.set(key, callbacks);
  try {
    dns.lookup(host, options, (...result) => {
      running.delete(key);
      for (const waiting of callbacks) waiting(...result);
    });
  } catch (error) {
    running.delete(key);
    throw error;
  }
};
