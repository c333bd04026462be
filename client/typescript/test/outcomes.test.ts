import assert from "node:assert/strict";
import { test } from "node:test";
import type { MultiLock } from "../src/index.js";
import { Stage } from "./support/stage.js";

const SCHEDULED = { atLeast: 60_000 };
const outcomes = ({ sent }: Stage) =>
  sent.flatMap(({ line }) => /\+outcome=(\w+)/.exec(line)?.[1] ?? []);

async function loseOneKey(_lock: MultiLock, stage: Stage): Promise<void> {
  stage.table.expire("a");
  await stage.clock.advance(15_000);
}

const cases: [string, (lock: MultiLock, stage: Stage) => unknown, string[]][] = [
  ["returns", () => {}, ["ok", "ok"]],
  ["rejects without a reason", () => Promise.reject(), ["failed", "failed"]],
  ["returns an array with a rejection", () => [Promise.reject(new Error())], ["failed", "failed"]],
  ["loses one of its keys", loseOneKey, ["failed"]],
  ["releases its lock itself", (lock) => lock.release(), []],
];

for (const [title, job, expected] of cases) {
  test(`a scheduled callback that ${title} reports ${expected[0] ?? "nothing"}`, async () => {
    const stage = new Stage();
    await stage.client.request(["a", "b"], SCHEDULED, (lock) => job(lock, stage)).catch(() => {});
    assert.deepEqual(outcomes(stage), expected);
  });
}

test("await using reports nothing, because it cannot see an exception", async () => {
  const stage = new Stage();
  {
    await using _lock = await stage.client.acquire("k", SCHEDULED);
  }
  assert.equal(stage.requests("K").length, 1);
  assert.deepEqual(outcomes(stage), []);
});
