// What a release frees, what it keeps, and which loss it reports, in virtual time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { LockLostError, LockRefusedError, LossReason } from "../src/index.js";
import { Stage } from "./support/stage.js";

const lease = 600_000;
const tagOf = (line: string) => line.split(/[#+ ]/)[1];

/** Makes the server grant the next acquire, and cuts its connection before the reply. */
function loseNextGrant(stage: Stage, afterwards: Stage["intercept"] = () => undefined): void {
  stage.intercept = (line, peer) => {
    if (!line.startsWith("A")) return undefined;
    stage.intercept = afterwards;
    peer.send = () => {};
    stage.table.serve(peer, line);
    peer.cut();
    return "";
  };
}

/** Starts a call while no node is reachable, and then lets the client find a new active node. */
async function duringFailover(stage: Stage, call: () => Promise<void>): Promise<void> {
  stage.network.disconnect();
  await stage.clock.advance(0);
  const done = call();
  stage.intercept = (line, peer) => {
    if (!line.startsWith("H")) return undefined;
    peer.client = line.split(" ")[1] ?? ""; // The table finds the acquire of a cancellation by it.
    return "H lock/1 active - 2";
  };
  stage.network.reachable = true;
  await Promise.all([done, stage.clock.advance(4000)]);
}

test("a release keeps the key for exactly the rest of atLeast", async () => {
  const { client, clock } = new Stage();
  await clock.advance(5000);
  const lock = await client.acquire("k", { lease, atLeast: 60_000 });
  await clock.advance(10_000);
  await lock.release();
  assert.equal((await client.query("k")).leaseLeft, 50_000);
});

test("a renewal that a release interrupts cannot keep the key beyond atLeast", async () => {
  const stage = new Stage();
  const lock = await stage.client.acquire("k", { lease, atLeast: 60_000 });
  await stage.clock.advance(0);
  stage.intercept = () => "";
  const renewed = assert.rejects(lock.renew(), { name: "LockReleasedError" });
  const [late] = stage.requests("K");
  assert.ok(late);
  stage.intercept = (_, peer) => (peer === late.peer ? "" : undefined);
  await Promise.all([lock.release(), renewed, stage.clock.advance(5000)]);
  stage.intercept = () => undefined;

  // The server drops the late renewal only if the client has given up its connection.
  const hello = stage.requests("H").find(({ peer }) => peer === late.peer);
  const givenUp = stage.requests("X").map(({ line }) => line);
  assert.deepEqual(givenUp, [`X ${hello?.line.split(" ")[2]}`]);
  assert.ok((await stage.client.query("k")).leaseLeft <= 55_000);
});

test("the release of a lock that expired only by the client's clock outlasts an outage", async () => {
  const stage = new Stage("a", { pingInterval: 1e6 });
  const lock = await stage.client.acquire("k");
  await stage.clock.advance(0);
  // The server executes the renewals, but its replies are lost.
  for (const peer of stage.network.peers) peer.send = () => {};
  await stage.clock.advance(29_000);
  stage.network.disconnect();
  await stage.clock.advance(1000);

  await assert.rejects(lock.release(), { reason: LossReason.LeaseOver });
  await stage.clock.advance(1000);
  stage.network.reachable = true;
  assert.deepEqual(stage.table.keys(), ["k"]);
  await stage.clock.advance(5000);
  assert.deepEqual(stage.table.keys(), []);
});

test("a release that a new active node refuses cancels that node's unseen grant", async () => {
  const stage = new Stage();
  // The reply to the resent acquire stands for the grant of another node.
  loseNextGrant(stage, (line) => (line.startsWith("A") ? `A#${tagOf(line)} 7 k` : undefined));
  const [lock] = await Promise.all([
    stage.client.acquire("k", { lease }),
    stage.clock.advance(1000),
  ]);
  assert.deepEqual([lock.token, stage.table.keys()], [7n, ["k"]]);

  await duringFailover(stage, () => assert.rejects(lock.release(), LockLostError));
  assert.deepEqual(stage.table.keys(), []);
});

test("atLeast outlasts a resent acquire and a failover during the release", async () => {
  const stage = new Stage();
  loseNextGrant(stage);
  const acquired = stage.client.acquire("k", { lease, atLeast: 60_000 });
  const [lock] = await Promise.all([acquired, stage.clock.advance(1000)]);
  assert.equal(stage.requests("A").length, 2);

  await duringFailover(stage, () => lock.release());
  assert.deepEqual(stage.table.keys(), ["k"]);
});

test("a release after a detach keeps the key, also after a resent acquire and a failover", async () => {
  const stage = new Stage();
  loseNextGrant(stage);
  const [lock] = await Promise.all([
    stage.client.acquire("k", { lease }),
    stage.clock.advance(1000),
  ]);
  lock.detach();

  await duringFailover(stage, () => lock.release());
  assert.deepEqual(stage.table.keys(), ["k"]);
});

test("request reports a copy of the process that only its release reveals", async () => {
  const stage = new Stage();
  const request = stage.client.request("k", () => {
    const oldId = stage.requests("H")[0]?.line.split(" ")[1] ?? "";
    stage.intercept = (line) => (line.includes(oldId) ? "E H client-in-use -" : undefined);
    for (const peer of [...stage.network.peers]) peer.cut();
  });
  await Promise.all([
    assert.rejects(request, { reason: LossReason.Copied }),
    stage.clock.advance(1000),
  ]);
});

test("await using throws a loss although a renewal has thrown another error", async () => {
  const stage = new Stage();
  await assert.rejects(async () => {
    await using lock = await stage.client.acquire("k");
    stage.intercept = (line) => `E#${tagOf(line)} K bad-lease k`;
    await assert.rejects(lock.renew(lease), LockRefusedError);
    stage.intercept = () => undefined;
    stage.table.expire("k");
  }, LockLostError);
});

test("an unexpected grant is released unless it repeats that of a held lock, however old", async () => {
  const stage = new Stage();
  const { token } = await stage.client.acquire("old");
  // The client remembers the last 2,048 grants.
  for (let i = 0; i < 2048; i++) (await stage.client.acquire(`k${i}`)).detach();

  for (const { peer, line } of stage.requests("A").slice(0, 1)) {
    peer.send(`A#${tagOf(line)} ${token} old`);
    peer.send("A#1 7 stray");
  }
  await stage.clock.advance(0);
  assert.deepEqual(
    stage.requests("R").map(({ line }) => line.split(" ")[2]),
    ["stray"],
  );
});
