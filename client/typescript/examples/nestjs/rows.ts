import { setTimeout } from "node:timers/promises";

/** Stands in for real work. After the signal it writes as many rows as KEY_FINAL_ROWS says. */
export async function writeRows(key: string, token: bigint, signal: AbortSignal): Promise<void> {
  const finalRows = Number(process.env[`${key.toUpperCase()}_FINAL_ROWS`] ?? 0);
  const write = () => {
    console.log(`writing ${key} with token ${token}`);
    return setTimeout(250);
  };
  for (let row = 0; row < 240 && !signal.aborted; row++) await write();
  for (let row = 0; row < finalRows && signal.aborted; row++) await write();
}
