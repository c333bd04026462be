import assert from "node:assert/strict";
import { test } from "node:test";
import { metrics, SpanStatusCode, trace } from "@opentelemetry/api";
import { FakeLockServer } from "caddylock/testing";
import { telemetryHook } from "./hook.js";

test("the hook records waits, and marks failures but not skipped tries as errors", async (t) => {
  const record = t.mock.fn();
  const setStatus = t.mock.fn();
  const startSpan = t.mock.fn(() => ({ setStatus, setAttributes() {}, end() {} }));
  metrics.setGlobalMeterProvider({ getMeter: () => ({ createHistogram: () => ({ record }) }) });
  trace.setGlobalTracerProvider({ getTracer: () => ({ startSpan }) });
  const server = new FakeLockServer();
  const locks = server.client({ hook: telemetryHook() });
  await server.client().acquire("k", { lease: 3000, renew: false });

  for (const key of ["k", ["k"], { any: ["k"] }]) await locks.tryAcquire(key);
  await server.advance(0);
  assert.equal(startSpan.mock.callCount(), 3);
  assert.equal(setStatus.mock.callCount(), 0);

  await Promise.all([assert.rejects(locks.acquire("k", { wait: 1000 })), server.advance(1000)]);
  await Promise.all([locks.acquire("k"), server.advance(2000)]);
  server.disconnect();
  await Promise.all([assert.rejects(locks.tryAcquire("k")), server.advance(5000)]);

  const codes = setStatus.mock.calls.map((call) => call.arguments[0].code);
  assert.deepEqual(codes, [SpanStatusCode.ERROR, SpanStatusCode.ERROR]);
  const waits = record.mock.calls.map((call) => call.arguments);
  assert.deepEqual(waits, [
    [1000, { "lock.granted": false }],
    [2000, { "lock.granted": true }],
    [5000, { "lock.granted": false }],
  ]);
});
