import assert from "node:assert/strict";
import { test } from "node:test";
import { Election } from "../src/election.js";
import { type Holder, LockClient, LockTimeoutError } from "../src/index.js";
import { FakeLockServer } from "../src/testing.js";
import { Stage } from "./support/stage.js";

test("every key of a lock has its note unchanged, in memory and on the port", async () => {
  await using server = new FakeLockServer();
  await using remote = new LockClient(await server.listen());

  for (const locks of [server.client(), remote]) {
    const read = () => Promise.all(["a", "b"].map(async (key) => (await locks.holder(key))?.note));
    for (const note of ["\ufeff 100%41 +take=1\t🔒 ", "é".repeat(256)]) {
      assert.deepEqual(await locks.request(["a", "b"], { note }, read), [note, note]);
      assert.deepEqual(await locks.request({ any: ["a", "b"], take: 2 }, { note }, read), [
        note,
        note,
      ]);
    }
  }
});

test("a holder has a note only if the lock has one", async () => {
  const locks = new FakeLockServer().client();
  const key = "k+note=x";
  const { token } = await locks.acquire(key, { note: "" });
  const literal: Holder = { name: locks.name, token, holders: 1, age: 0 };
  const holder = await locks.holder(key);

  assert.equal(holder?.note, undefined);
  assert.deepEqual(holder, literal);
  assert.equal(JSON.stringify(holder), JSON.stringify({ ...literal, token: `${token}` }));
  assert.match(new LockTimeoutError(key, literal).message, /for less than 1 s$/);

  await locks.tryAcquire("noted", { note: "why" });
  assert.match(JSON.stringify(await locks.holder("noted")), /"note":"why"/);
});

test("a timeout gives the note with its control characters escaped", async () => {
  const server = new FakeLockServer();
  await server.client().acquire("k", { note: 'é "x"\x1b\x7f\x9b\u202e' });
  await assert.rejects(server.client().acquire("k", { wait: 0 }), {
    message: /1 s, note: "é \\"x\\"\\u001b\\u007f\\u009b\\u202e"$/,
  });
});

test("a reply with a note that cannot be decoded still names the holder", async () => {
  const stage = new Stage();
  stage.intercept = (line) => (line.includes(" who ") ? "W+note=%FF 7 1 0 other k" : undefined);
  assert.deepEqual(await stage.client.holder("k"), {
    name: "other",
    token: 7n,
    holders: 1,
    age: 0,
  });
});

test("a bad note fails before anything is sent", async () => {
  const stage = new Stage();
  for (const note of [`${"é".repeat(256)}x`, "a\nb", "a\r", "\0", "\ud800", 7 as never]) {
    await assert.rejects(stage.client.acquire("k", { note }), /note .*(must|bytes)/);
    assert.throws(() => new Election(stage.client, "k", { note }), /note .*(must|bytes)/);
  }
  assert.deepEqual(stage.requests("A"), []);
});
