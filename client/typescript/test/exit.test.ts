// What the exit hook sends, in virtual time. process.test.ts has real exits.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Lock } from "../src/index.js";
import { Stage } from "./support/stage.js";

const lease = 600_000;

function exit(stage: Stage): void {
  for (const client of stage.network.clients) client.atExit();
}

/** Starts an acquire that the server grants, and aborts it before the reply arrives. */
async function abortGranted(stage: Stage, key: string) {
  stage.intercept = (line, peer) => {
    const { send } = peer;
    peer.send = () => {};
    stage.table.serve(peer, line);
    peer.send = send;
    return "";
  };
  const abort = new AbortController();
  const acquire = stage.client.acquire(key, { lease, signal: abort.signal });
  const rejected = assert.rejects(acquire, { name: "AbortError" });
  await stage.clock.advance(0);

  const connection = stage.requests("A").at(-1)?.peer;
  stage.intercept = (_, peer) => (peer === connection ? "" : undefined);
  abort.abort();
  await stage.clock.advance(0);
  return { connection, rejected };
}

for (const age of [0, 999]) {
  test(`an exit ${age} ms after a cancellation discards no release in transit`, async () => {
    const stage = new Stage();
    await stage.clock.advance(0);
    const held = await Promise.all(["a", "b"].map((key) => stage.client.acquire(key, { lease })));
    const { connection } = await abortGranted(stage, "k");
    await stage.clock.advance(age);
    for (const lock of held) lock.release().catch(() => {});
    await stage.clock.advance(0);
    assert.ok(stage.requests("R").some(({ peer }) => peer === connection));

    exit(stage);
    // An X would make the server drop whatever it has not yet read from that connection.
    assert.deepEqual(
      stage.requests("X").map(({ line }) => line),
      [],
    );
    assert.equal(stage.requests("C").length, 1);
  });
}

// In floating point, 24.1 + 1000 - 24.1 is less than 1000.
for (const start of [0, 24.1]) {
  test(`an exit after an awaited abort at ${start} ms frees the key behind a half-open connection`, async () => {
    const stage = new Stage();
    await stage.clock.advance(start);
    const { connection, rejected } = await abortGranted(stage, "k");
    assert.deepEqual(stage.table.keys(), ["k"]);
    const exited = rejected.then(() => exit(stage));
    await stage.clock.advance(2000);
    await exited;

    const others = stage.sent.filter(({ line, peer }) => peer !== connection && /^[XC]/.test(line));
    assert.deepEqual(
      others.map(({ line }) => line[0]),
      ["X", "C"],
    );
    assert.deepEqual(stage.table.keys(), []);
  });
}

test("an abort listener that exits at the end of a callback frees the key", async () => {
  const stage = new Stage();
  const held = await new Promise((resolve) => {
    const work = (lock: Lock) => {
      lock.signal.onabort = () => {
        exit(stage);
        resolve(stage.table.keys());
      };
    };
    stage.client.request("k", work).catch(() => {});
  });
  assert.deepEqual(held, []);
});
