import assert from "node:assert/strict";
import { test } from "node:test";
import { LockClient } from "caddylock";
import { startServer } from "../../build/test/support/server.js";
import { scheduleOnce } from "./schedule.js";

test("node-cron fires on three machines, and one runs the job", async (t) => {
  const server = await startServer();
  t.after(server.stop);
  const job = t.mock.fn();
  const machine = async () => {
    const locks = new LockClient(server.address);
    const request = t.mock.method(locks, "request");
    const task = scheduleOnce(
      locks,
      { key: "digest", schedule: "* * * * * *", atLeast: 600_000, monitor: 900_000 },
      job,
    );
    await new Promise((resolve) => task.once("execution:finished", resolve));
    await task.destroy();
    await locks.close();
    assert.equal(request.mock.calls[0].arguments[1].monitor, 900_000);
  };
  await Promise.all([machine(), machine(), machine()]);
  assert.equal(job.mock.callCount(), 1);
});
