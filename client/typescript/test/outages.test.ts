// Failovers, refusals and copies of a process, in virtual time.

import assert from "node:assert/strict";
import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import { test } from "node:test";
import { LockRefusedError, LockUnavailableError, LossReason } from "../src/index.js";
import { newClientId } from "../src/input/name.js";
import { Stage } from "./support/stage.js";

const tagOf = (line: string) => line.split(/[# ]/)[1];

/** Cuts the connections. New ones reach a node of the given generation, which may answer itself. */
function failOver(stage: Stage, generation: number, answer: Stage["intercept"]): void {
  stage.intercept = (line, peer) =>
    line.startsWith("H") ? `H lock/1 active - ${generation}` : answer(line, peer);
  for (const peer of [...stage.network.peers]) peer.cut();
}

/** Releases "k" at a node that confirms the release and then forgets it. */
async function forgottenRelease(stage: Stage): Promise<void> {
  const lock = await stage.client.acquire("k", { lease: 600_000 });
  stage.intercept = (line) => line;
  await lock.release();
}

test("a replayed release that gets not-ready is repeated until it is executed", async () => {
  const stage = new Stage();
  await forgottenRelease(stage);
  failOver(stage, 2, (line) =>
    line.startsWith("R") && stage.clock.now() < 8000 ? `E#${tagOf(line)} R not-ready k` : undefined,
  );
  await stage.clock.advance(7000);
  assert.ok(await stage.client.holder("k"));
  await stage.clock.advance(2000);
  assert.equal(await stage.client.holder("k"), null);
});

test("a replay that got not-ready starts again on the next connection", async () => {
  const stage = new Stage();
  await forgottenRelease(stage);
  failOver(stage, 2, (line) =>
    line.startsWith("R") ? `E#${tagOf(line)} R not-ready k` : undefined,
  );
  await stage.clock.advance(3000);
  failOver(stage, 2, () => undefined);
  await stage.clock.advance(0);
  assert.equal(await stage.client.holder("k"), null);
});

test("a replay outlasts its connection, and ends with each lease", async () => {
  const stage = new Stage();
  await stage.client.request("short", { lease: 10_000 }, () => {});
  await stage.client.request("long", { lease: 90_000 }, () => {});
  const notReady = (line: string) =>
    line.startsWith("R") ? `E#${tagOf(line)} R not-ready ${line.split(" ")[2]}` : undefined;

  failOver(stage, 2, notReady);
  await stage.clock.advance(20_000);
  failOver(stage, 2, notReady);
  await stage.clock.advance(100_000);

  const seconds = stage
    .requests("R")
    .map(({ line, at }) => [line.split(" ")[2], Math.round(at / 1000)]);
  assert.deepEqual(Object.fromEntries(seconds), { short: 10, long: 90 });
});

test("a grant that may have expired on its way is not returned without a renewal", async () => {
  const stage = new Stage("a", { pingInterval: 1e6 });
  stage.intercept = (line) => (line.startsWith("H") ? undefined : "");
  const failed = assert.rejects(stage.client.acquire("k"), LockUnavailableError);
  await stage.clock.advance(60_000);
  for (const { peer, line } of stage.requests("A")) stage.table.serve(peer, line);
  stage.network.disconnect();
  await Promise.all([failed, stage.clock.advance(20_000)]);
});

test("a refused client fails without a time limit, and a later call dials again", async () => {
  const stage = new Stage("a,b", { unavailableAfter: Infinity });
  stage.intercept = () => "E H denied -";
  await assert.rejects(stage.client.acquire("k"), { key: null, code: "denied" });
  await stage.clock.advance(1);
  stage.intercept = () => undefined;
  await Promise.all([stage.client.acquire("k"), stage.clock.advance(300)]);
});

test("a release outlasts a refusal, and a loss has the refusal as its cause", async () => {
  const stage = new Stage();
  const [short, long] = await Promise.all([
    stage.client.acquire("short"),
    stage.client.acquire("long", { lease: 600_000 }),
  ]);
  stage.intercept = () => "E H cert-revoked -";
  for (const peer of [...stage.network.peers]) peer.cut();
  await Promise.all([
    assert.rejects(long.release(), LockRefusedError),
    stage.clock.advance(30_000),
  ]);
  assert.equal(short.signal.reason.cause.code, "cert-revoked");
  stage.intercept = () => undefined;
  await stage.clock.advance(1000);
  assert.equal(await stage.client.holder("long"), null);
});

test("a hello waits for the answer to the previous one, for at most 100 ms", async () => {
  const stage = new Stage("a,b,c");
  stage.intercept = (_, { address }) => (address === "a:7301" ? "" : undefined);
  await stage.clock.advance(1000);
  const hellos = stage.requests("H").map(({ at, line }) => `${line.split(" ")[2]} at ${at}`);
  assert.deepEqual(hellos, ["1 at 0", "2 at 100", "3 at 100"]);
});

test("a copy sends no release for the locks of its old ID", async () => {
  const stage = new Stage();
  const expired = await stage.client.acquire("expired", { lease: 1000, renew: false });
  const pending = await stage.client.acquire("pending");
  const held = await stage.client.acquire("held");
  await stage.clock.advance(1000);
  await forgottenRelease(stage);
  stage.intercept = () => "";
  const released = assert.rejects(pending.release(), { reason: LossReason.Copied });
  const oldId = stage.requests("H")[0]?.line.split(" ")[1] ?? "";
  stage.sent.length = 0;
  stage.intercept = (line) => {
    if (line.includes(oldId)) return "E H client-in-use -";
    return line.startsWith("H") ? "H lock/1 active - 2" : undefined;
  };
  for (const peer of [...stage.network.peers]) peer.cut();
  await Promise.all([released, stage.clock.advance(1000)]);
  await assert.rejects(held.release(), { reason: LossReason.Copied });
  await assert.rejects(expired.release(), { reason: LossReason.LeaseOver });
  await stage.clock.advance(20_000);
  assert.deepEqual([...stage.requests("R"), ...stage.requests("K")], []);
  assert.ok(await stage.client.tryAcquire("new"));
});

test("equal random bytes give different IDs", (t) => {
  const random = t.mock.method(crypto, "randomBytes", () => Buffer.alloc(16));
  syncBuiltinESMExports();
  const ids = new Set([newClientId("job"), newClientId("job")]);
  assert.equal(random.mock.callCount(), 2);
  random.mock.restore();
  syncBuiltinESMExports();
  assert.equal(ids.size, 2);
});
