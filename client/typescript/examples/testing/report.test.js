import assert from "node:assert/strict";
import { afterEach, test } from "node:test"; // or "vitest"
import { LockLostError, LockTimeoutError, LockUnavailableError } from "caddylock";
import { FakeLockServer } from "caddylock/testing";

const server = new FakeLockServer();
await server.install();
afterEach(() => server.reset());

// The application makes its client when it loads, so it is imported after install.
const { sendReport } = await import("./report.js");

const mustNotSend = () => assert.fail("the report was sent without the lock");

test("another process holds the key", async () => {
  await server.client().acquire("billing/report");
  await assert.rejects(sendReport(mustNotSend), LockTimeoutError);
});

test("the lock is lost during the work", async () => {
  const send = async (signal) => {
    await server.expire("billing/report");
    assert.ok(signal.aborted);
  };
  await assert.rejects(sendReport(send), LockLostError);
});

test("the server is down", async () => {
  server.disconnect();
  await assert.rejects(sendReport(mustNotSend), LockUnavailableError);
});

// Each of these tests leaves the key locked for an hour, and reset frees it for the next.
test("the report is not sent twice", async () => {
  await sendReport(() => {});
  await assert.rejects(sendReport(mustNotSend), LockTimeoutError);
});

test("the report is sent again after an hour", async () => {
  await sendReport(() => {});
  await server.advance(3_600_000);
  await sendReport(() => {});
});
