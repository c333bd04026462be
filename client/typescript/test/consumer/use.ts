// A user's program. The package test compiles it as ESM and as CommonJS.

import { type LockClient, LockTimeoutError } from "caddylock";
import { FakeLockServer } from "caddylock/testing";

export async function mistakes(locks: LockClient): Promise<number> {
  // @ts-expect-error: there is no such option
  await locks.acquire("k", { timeout: 5 });
  // @ts-expect-error: the lock may be null
  await locks.request("k", { ifAvailable: true }, (lock) => lock.token);
  // @ts-expect-error: several keys have several tokens
  await locks.request(["a", "b"], (lock) => lock.token);
  // @ts-expect-error: a token is not a number
  return locks.request("k", (lock) => lock.token);
}

async function main(): Promise<void> {
  await using locks = new FakeLockServer().client();
  const token: bigint = await locks.request("k", { signal: undefined }, async (lock) => lock.token);
  await using both = await locks.acquire(["a", "b"]);
  const error = await locks.acquire("a", { wait: 0, signal: both.signal }).catch((error) => error);
  console.log(typeof token, error instanceof LockTimeoutError);
}

void main();
