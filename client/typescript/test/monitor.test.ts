import assert from "node:assert/strict";
import { test } from "node:test";
import { ClientClosedError } from "../src/index.js";
import { Stage } from "./support/stage.js";

const monitor = 60_000;
const DECLARATION = /^Q(#\d+)\+monitor.*/;

/** Returns a stage whose server gives the reply, or none, to the matching requests. */
function setUp(request?: RegExp, reply = "") {
  const warnings: string[] = [];
  const stage = new Stage("a", { logger: { warn: (message) => warnings.push(message) } });
  stage.intercept = (line) => (request?.test(line) ? line.replace(request, reply) : undefined);
  return { stage, warnings };
}

test("a monitored block declares its first key, and reports its failure", async () => {
  const { stage, warnings } = setUp();
  await assert.rejects(stage.client.request(["b", "a"], { monitor }, () => assert.fail()));

  assert.match(
    stage
      .requests("Q")
      .map(({ line }) => line)
      .join(),
    /^Q#\d+\+monitor=60 b$/,
  );
  assert.equal(stage.sent.filter(({ line }) => line.includes("+outcome=failed")).length, 2);
  assert.deepEqual(warnings, []);
});

for (const [title, request, reply, lease, delay, reason] of [
  ["a refusal", DECLARATION, "E$1 Q too-many-jobs k", 3000, 0, /unmonitor/],
  ["an unanswered declaration", DECLARATION, "", 60_000, 5000, /timed out/],
] as const) {
  test(`${title} gives one warning, and the job runs after ${delay} ms`, async () => {
    const { stage, warnings } = setUp(request, reply);
    const began = stage.client.request("k", { monitor, lease }, () => stage.clock.now());
    await stage.clock.advance(10_000);

    assert.equal(await began, delay);
    assert.equal(warnings.length, 1);
    assert.match(warnings.join(), reason);
  });
}

test("an abort or a close during the declaration frees the key without a warning", async () => {
  const { stage, warnings } = setUp(DECLARATION);
  const controller = new AbortController();
  const options = { monitor, atLeast: 60_000 };
  const aborted = stage.client.acquire("a", { ...options, signal: controller.signal });
  const closed = stage.client.acquire("b", options);
  await stage.clock.advance(0);

  controller.abort();
  await assert.rejects(aborted, { name: "AbortError" });
  assert.equal(await stage.client.holder("a"), null);
  await Promise.all([assert.rejects(closed, ClientClosedError), stage.client.close()]);
  assert.equal(stage.requests("R").length, 2);
  assert.deepEqual(warnings, []);
});

test("a bad time or a pool fails before anything is sent", async () => {
  const { stage } = setUp();
  for (const monitor of [0, 999, 2 ** 31 * 1000 + 1, NaN, "1h" as never]) {
    await assert.rejects(stage.client.acquire("k", { monitor }), /monitor must be/);
  }
  await assert.rejects(stage.client.acquire({ any: ["k"] }, { monitor }), /pool cannot/);
  assert.deepEqual(stage.requests("A"), []);
});
