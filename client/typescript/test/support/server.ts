import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";

/** Starts a real lock server on a free port. It also ends with this process. */
export async function startServer(...args: string[]) {
  const program = process.env.CADDYLOCK_TEST_SERVER;
  assert.ok(program, "CADDYLOCK_TEST_SERVER is not set; run check.sh");
  const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(child, "exit");
  const stop = async () => {
    child.stdin.end();
    await exited;
  };
  for await (const address of createInterface(child.stdout)) {
    return { address, stop, [Symbol.asyncDispose]: stop };
  }
  assert.fail("the test server did not start");
}

/** Polls until a condition holds. */
export async function until(condition: () => unknown): Promise<void> {
  const deadline = performance.now() + 60_000;
  while (!(await condition())) {
    assert.ok(performance.now() < deadline, `timed out waiting for ${condition}`);
    await setTimeout(5);
  }
}

export function temporaryDirectory() {
  const path = mkdtempSync(join(tmpdir(), "caddylock-"));
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true }) };
}
