import assert from "node:assert/strict";
import { test } from "node:test";
import { ClientClosedError, LockLostError, LockTimeoutError, type Pool } from "../src/index.js";
import { FakeLockServer } from "../src/testing.js";
import { Stage } from "./support/stage.js";

const any = ["a", "b", "c"];
const numbered = (length: number) => Array.from({ length }, (_, i) => String(i));

test("a bad list is rejected with its cause", async () => {
  const cases: [unknown, RegExp][] = [
    [{ any: [] }, /empty/],
    [{ any: "abc" }, /must be an array/],
    [{ any: ["a", "b", "a"] }, /"a" is listed twice/],
    [{ any: [0, 1] }, /non-empty string/],
    [{ any, take: 0 }, /from 1 to 128/],
    [{ any, take: 1.5 }, /integer/],
    [{ any, take: "2" }, /must be a number/],
    [{ any, take: 4 }, /cannot take 4 members of a pool of 3/],
    [{ any, count: 2 }, /unknown option "count"/],
    [{ any: numbered(257) }, /at most 256/],
    [{ any: numbered(256), take: 129 }, /from 1 to 128/],
  ];
  const locks = new FakeLockServer().client();
  for (const [pool, cause] of cases) await assert.rejects(locks.acquire(pool as Pool), cause);
});

test("a lost member aborts the block, and the other stays held until its end", async () => {
  const server = new FakeLockServer();
  const rival = server.client();
  const block = server.client().request({ any, take: 2 }, async ({ signal }) => {
    await server.expire("b");
    assert.ok(signal.aborted);
    assert.equal(await rival.tryAcquire("a"), null);
  });

  await assert.rejects(block, LockLostError);
  assert.ok(await rival.tryAcquire("a"));
});

test("close leaves a member to its running block", async () => {
  const server = new FakeLockServer();
  const locks = server.client();
  const block = locks.request({ any }, async ({ key, signal }) => {
    void locks.close();
    await server.advance(1000);
    assert.ok(signal.aborted);
    assert.equal(await server.client().tryAcquire(key), null);
  });
  await assert.rejects(block, ClientClosedError);
});

test("the next caller follows a timeout, and the hook learns its member and wait", async () => {
  const server = new FakeLockServer();
  const events: string[] = [];
  const locks = server.client({ hook: ({ key, duration }) => events.push(`${key} ${duration}`) });
  await server.client().acquire("a");
  const first = assert.rejects(locks.acquire({ any, take: 3 }, { wait: 5000 }), LockTimeoutError);
  await server.advance(1000);
  const second = locks.acquire({ any });

  await server.advance(4000);
  await Promise.all([first, second]);
  assert.deepEqual(events.sort(), ["b 4000", "{a,b,c} 5000"]);
});

for (const grants of ["0:7", "0:7 0:8", "0:7 3:8", "0:7 1:8 2:9"]) {
  test(`the grant "${grants}" for two of three members is not believed`, async () => {
    const stage = new Stage();
    stage.intercept = (line) => {
      const [, tag] = /^A#(\d+)/.exec(line) ?? [];
      return tag && stage.requests("A").length === 1 ? `G#${tag} ${grants}` : undefined;
    };

    const acquired = stage.client.acquire({ any, take: 2 });
    await stage.clock.advance(1000);
    assert.notEqual((await acquired).tokenFor("a"), 7n);
  });
}
