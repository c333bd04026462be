// Spreads in virtual time. Only the pause after a lost membership takes real time.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { setImmediate, setTimeout } from "node:timers/promises";
import { membershipKey } from "../src/campaign/spread.js";
import { Election, type ElectionOptions, Spread, type SpreadTerm } from "../src/election.js";
import { ClientClosedError, LockClient, LockLostError } from "../src/index.js";
import { FakeLockServer } from "../src/testing.js";
import { until } from "./support/server.js";
import { Stage } from "./support/stage.js";

const HOUR = 3_600_000;
const INTERVAL = 1000;
const LEASE = 30_000;

const shards = (count: number) => Array.from({ length: count }, (_, i) => `s${i}`);
const groupOf = (count: number) => membershipKey("g", shards(count));
const isPoll = (line: string) => line.includes("+rank=");
const tagOf = (line: string) => line.split(/[#+ ]/)[1];
const isPending = async (promise: Promise<unknown>) =>
  (await Promise.race([promise, setImmediate("pending")])) === "pending";

/** A running replica. Its work ends when it is told, or, if it is stubborn, at `finish`. */
class Member {
  readonly terms: SpreadTerm[] = [];
  readonly running = new Set<SpreadTerm>();
  readonly errors: unknown[] = [];
  readonly spread: Spread;
  readonly run: Promise<void>;
  stubborn = false;
  readonly #gate = new EventTarget();

  constructor(locks: LockClient, keys: number, options: ElectionOptions = {}) {
    const onError = (error: unknown) => this.errors.push(error);
    this.spread = new Spread(locks, "g", shards(keys), { onError, ...options });
    this.run = this.spread.run((term) => this.#work(term));
  }

  /** The keys on which it works and has not been told to stop. */
  get keys(): string[] {
    return this.terms.filter(({ signal }) => !signal.aborted).map(({ key }) => key);
  }

  finish(): void {
    this.stubborn = false;
    this.#gate.dispatchEvent(new Event("open"));
  }

  async #work(term: SpreadTerm): Promise<void> {
    this.terms.push(term);
    this.running.add(term);
    await once(term.signal, "abort");
    if (this.stubborn) await once(this.#gate, "open");
    this.running.delete(term);
    term.signal.throwIfAborted();
  }
}

function newStage(options = {}): Stage {
  const stage = new Stage("a", options);
  stage.network.instant = true;
  return stage;
}

/** Returns a generator of whole numbers below a bound. */
function seeded(seed: number): (bound: number) => number {
  let state = seed;
  return (bound) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * bound);
  };
}

for (let seed = 1; seed <= 6; seed++) {
  test(`seed ${seed}: joins, leaves and kills keep the loads even, and move the fewest keys`, async () => {
    const random = seeded(seed * 7919);
    const size = 1 + random(20);
    const lease = 4000;
    const stage = newStage();
    const killed = new Set<string>();
    stage.intercept = (_, peer) =>
      [...killed].some((n) => peer.client.includes(n)) ? "" : undefined;
    const replicas: { name: string; locks: LockClient; spread: Spread }[] = [];
    const workers = new Map<string, string>();
    const errors: unknown[] = [];
    let moves = 0;

    const join = (name: string) => {
      const locks = new LockClient("a", { name }, stage.network);
      const onError = (error: unknown) => killed.has(name) || errors.push(error);
      const spread = new Spread(locks, "g", shards(size), { lease, onError });
      spread.start(async ({ key, signal }) => {
        assert.equal(workers.get(key), undefined, `${key} has two workers`);
        workers.set(key, name);
        moves++;
        await once(signal, "abort");
        await locks.sleep(random(300), new AbortController().signal);
        workers.delete(key);
      });
      replicas.push({ name, locks, spread });
    };
    const loadOf = (name: string) => [...workers.values()].filter((n) => n === name).length;

    for (let step = 0; step < 20; step++) {
      moves = 0;
      let fewest: number;
      const leaves = replicas.length > 1 && random(8) < replicas.length;
      const [leaver] = leaves ? replicas.splice(random(replicas.length), 1) : [];
      if (leaver) {
        fewest = loadOf(leaver.name);
        if (random(3) === 0) killed.add(leaver.name);
        void leaver.spread.stop().then(() => leaver.locks.close());
        if (killed.has(leaver.name)) await stage.clock.advance(lease);
      } else {
        join(`replica-${step}-`);
        fewest = Math.floor(size / replicas.length);
      }
      await stage.clock.advance(INTERVAL + 300 + random(INTERVAL));

      const loads = replicas.map(({ name }) => loadOf(name));
      assert.deepEqual([errors, workers.size, moves], [[], size, fewest], `step ${step}`);
      assert.ok(Math.max(...loads) - Math.min(...loads) <= 1, `step ${step}: ${loads}`);
    }
    await Promise.all([...replicas.map(({ spread }) => spread.stop()), stage.clock.advance(300)]);
  });
}

test("lists of two lengths have two memberships, so a longer list is served whole", async () => {
  const server = new FakeLockServer();
  const old = new Member(server.client(), 2);
  await server.advance(0);
  const deployed = new Member(server.client(), 4);
  await server.advance(3 * INTERVAL);

  assert.deepEqual([...old.keys, ...deployed.keys].sort(), shards(4));
  for (const key of [groupOf(2), groupOf(4)]) {
    assert.equal((await server.client().holder(key))?.holders, 1);
  }
});

test("surplus takers go without a key first, and then by the greatest token", async () => {
  const server = new FakeLockServer();
  await server.client().acquire(["s4", "s5"]);
  const first = new Member(server.client(), 6);
  await server.advance(0);
  const oldestFirst = [...first.terms].sort((a, b) => Number(a.token - b.token)).map((t) => t.key);
  assert.equal(oldestFirst.length, 4);

  await server.client().acquire(groupOf(6), { mode: "shared" });
  await server.advance(INTERVAL);
  assert.deepEqual(first.keys, oldestFirst.slice(0, 3));
  await server.expire("s4");
  assert.equal(first.terms.length, 4);
});

test("a taker whose lock is lost is not stopped again, and fills no part of the share", async () => {
  const server = new FakeLockServer();
  const member = new Member(server.client(), 4);
  member.stubborn = true;
  await server.advance(0);
  const [oldest, ...others] = member.terms as [SpreadTerm, ...SpreadTerm[]];
  await server.expire(oldest.key);
  await server.client().acquire(groupOf(4), { mode: "shared" });
  await server.advance(INTERVAL);
  assert.deepEqual(member.keys, [others[0]?.key, others[1]?.key]);

  const stopped = member.spread.stop();
  await server.advance(0);
  member.finish();
  await stopped;
  assert.ok(oldest.signal.reason instanceof LockLostError);
  assert.deepEqual(member.errors, [oldest.signal.reason]);
});

test("a taker gives back a key on which the replica's earlier work still runs", async () => {
  const server = new FakeLockServer();
  const member = new Member(server.client(), 1);
  member.stubborn = true;
  await server.advance(0);
  await server.expire("s0");
  await server.advance(5 * INTERVAL);
  assert.deepEqual([member.terms.length, await server.client().holder("s0")], [1, null]);

  member.finish();
  await server.advance(INTERVAL);
  assert.deepEqual([member.keys, member.running.size], [["s0"], 1]);
});

/** Returns a replica with the share 0, which has left its group because "s0" is stuck. */
async function steppedAside(stage: Stage): Promise<Member> {
  const member = new Member(stage.client, 1);
  member.stubborn = true;
  await stage.clock.advance(0);
  stage.table.expire("s0");
  await stage.clock.advance(LEASE);
  stage.intercept = (line) =>
    isPoll(line) ? `W#${tagOf(line)}+rank=2 7 2 0 - ${groupOf(1)}` : undefined;
  await stage.clock.advance(INTERVAL);
  assert.deepEqual(stage.table.keys(), []);
  assert.match(member.errors.join(), /"s0" has lost its lock/);
  return member;
}

test("a stop ends the pause and the poll of a replica that has stepped aside", async () => {
  for (const time of [0, INTERVAL]) {
    const stage = newStage({ unavailableAfter: HOUR });
    const member = await steppedAside(stage);
    stage.intercept = (line) => (isPoll(line) ? "" : undefined);
    await stage.clock.advance(time);
    member.finish();
    assert.equal(await isPending(member.spread.stop()), false);
  }
});

test("a replica outside its group keeps the process running, and ends with the client", async () => {
  const stage = newStage();
  let keptAlive = false;
  stage.network.keepAlive = (on) => {
    keptAlive = on;
  };
  const member = await steppedAside(stage);
  member.finish();
  await stage.clock.advance(0);
  assert.equal(keptAlive, true);

  const ended = assert.rejects(member.run, ClientClosedError);
  await stage.client.close();
  assert.deepEqual([await isPending(ended), keptAlive], [false, false]);
});

test("work that returns or fails runs again after each interval, and ends no run", async () => {
  const stage = newStage();
  const errors: unknown[] = [];
  const thrown = [new Error("bad shard"), new ClientClosedError(), undefined];
  const spread = new Spread(stage.client, "g", ["s0"], {
    onError: (...report) => errors.push(report),
  });
  let calls = 0;
  const run = spread.run(() => {
    const error = thrown[calls++];
    if (error) throw error;
  });
  await stage.clock.advance(3 * INTERVAL);

  assert.deepEqual([calls, await isPending(run)], [4, true]);
  assert.deepEqual(
    errors,
    thrown.slice(0, 2).map((error) => [error, "s0"]),
  );
  const outcomes = stage.requests("R").map(({ line }) => /outcome=(\w+)/.exec(line)?.[1]);
  assert.deepEqual(outcomes, ["failed", "failed", "ok", "ok"]);
});

test("without onError, run logs the error of a shard with its key", async () => {
  const logged: string[] = [];
  const server = new FakeLockServer();
  const locks = server.client({ logger: { warn: (line) => logged.push(line) } });
  void new Spread(locks, "g", ["s0"]).run(() => Promise.reject(new Error("no database")));
  await server.advance(0);
  assert.match(logged.join(), /its work on "s0".*no database/);
});

test("an election takes a handler with a hint, and a spread takes an election's options", async () => {
  const locks = new FakeLockServer().client();
  const captureException = (_error: unknown, _hint?: { level: string }) => "id";
  new Election(locks, "k", { onError: captureException });
  // @ts-expect-error A spread would pass its key as the hint.
  new Spread(locks, "g", ["s0"], { onError: captureException });

  const options: ElectionOptions = { onError: (_, key) => assert.fail(key?.toUpperCase()) };
  const run = new Spread(locks, "g", ["s0"], options).run(() => Promise.reject(new Error()));
  await assert.rejects(run, /S0/);
});

test("an onError that throws ends run, but not start", async () => {
  const server = new FakeLockServer();
  const locks = server.client({ logger: { warn: () => {} } });
  const spread = new Spread(locks, "g", ["s0"], { onError: () => assert.fail("no pager") });
  let calls = 0;
  const work = () => Promise.reject(new Error(`call ${++calls}`));
  await assert.rejects(spread.run(work), /no pager/);
  spread.start(work);
  await server.advance(2 * INTERVAL);
  assert.equal(calls, 4);
});

test("an onError that throws after a failed poll leaves no key held", async () => {
  const stage = newStage();
  const member = new Member(stage.client, 2, { onError: () => assert.fail("no pager") });
  const ended = assert.rejects(member.run, /no pager/);
  await stage.clock.advance(0);
  stage.intercept = (line) => (isPoll(line) ? NO_RANK["no rank"]?.(tagOf(line)) : undefined);
  await stage.clock.advance(2 * INTERVAL);
  assert.deepEqual([member.terms.length, stage.table.keys()], [2, []]);
  await ended;
});

test("a handover and a stop are no failed jobs, although the work throws their reason", async () => {
  const stage = newStage();
  const spread = new Spread(stage.client, "g", shards(2), { onError: assert.ifError });
  const run = spread.run(({ signal }) => setTimeout(HOUR, 0, { signal }));
  await stage.clock.advance(0);
  await stage.client.acquire(groupOf(2), { mode: "shared" });
  await stage.clock.advance(INTERVAL);
  await Promise.all([spread.stop(), run]);

  const releases = stage.requests("R").filter(({ line }) => / s\d$/.test(line));
  assert.deepEqual(
    releases.map(({ line }) => line.includes("+outcome=ok")),
    [true, true],
  );
});

for (const cause of ["a handover", "a stop"]) {
  test(`checkLock passes during ${cause}, and throws after a loss`, async () => {
    const server = new FakeLockServer();
    const member = new Member(server.client(), 2);
    member.stubborn = true;
    await server.advance(0);
    if (cause === "a stop") void member.spread.stop();
    else await server.client().acquire(groupOf(2), { mode: "shared" });
    await server.advance(INTERVAL);
    const told = member.terms.find(({ held }) => !held) as SpreadTerm;
    told.checkLock();

    await server.expire(told.key);
    assert.throws(told.checkLock, LockLostError);
  });
}

test("a lost membership stops no work, and the replica joins again", async () => {
  const server = new FakeLockServer();
  const member = new Member(server.client(), 3, { interval: 1 });
  await server.advance(0);
  await server.expire(groupOf(3));
  await until(() => server.client().holder(groupOf(3)));
  await server.advance(5);

  assert.deepEqual([member.keys.length, member.terms.length], [3, 3]);
  assert.deepEqual(
    member.errors.map((error) => Object(error).key),
    [groupOf(3)],
  );
});

const NO_RANK: Record<string, (tag: unknown) => string> = {
  "the rank 0": (tag) => `W#${tag}+rank=0 7 9 0 - ${groupOf(2)}`,
  "no rank": (tag) => `W#${tag} 7 9 0 - ${groupOf(2)}`,
  "a refusal": (tag) => `E#${tag} K denied ${groupOf(2)}`,
  "a server that is not ready": (tag) => `E#${tag} K not-ready ${groupOf(2)}`,
};

for (const [what, reply] of Object.entries(NO_RANK)) {
  test(`after the first answer, the share stays as it was with ${what}`, async () => {
    const stage = newStage();
    const member = new Member(stage.client, 2);
    await stage.clock.advance(0);
    stage.intercept = (line) => (isPoll(line) ? reply(tagOf(line)) : undefined);
    stage.table.expire("s0");
    await stage.clock.advance(LEASE);
    assert.deepEqual([member.keys.sort(), member.terms.length], [shards(2), 3]);
    assert.equal(await isPending(member.run), true);
    const ofPolls = member.errors.filter((error) => !(error instanceof LockLostError));
    assert.equal(ofPolls.length, what === "the rank 0" ? 0 : 1);
  });
}

test("a rollback of the servers is reported although an outage came before it", async () => {
  const stage = newStage();
  const member = new Member(stage.client, 2);
  await stage.clock.advance(0);
  for (const what of ["a server that is not ready", "no rank"]) {
    stage.intercept = (line) => (isPoll(line) ? NO_RANK[what]?.(tagOf(line)) : undefined);
    await stage.clock.advance(LEASE);
  }
  assert.equal(member.errors.length, 2);
  assert.match(member.errors.join(), /no lock server available.*too old/);
});

for (const what of ["no rank", "a refusal"]) {
  test(`before the first answer, ${what} ends the replica with advice to upgrade`, async () => {
    const stage = newStage();
    stage.intercept = (line) => (isPoll(line) ? NO_RANK[what]?.(tagOf(line)) : undefined);
    const member = new Member(stage.client, 2);
    await assert.rejects(member.run, /upgrade/);
    assert.deepEqual([member.terms, stage.table.keys()], [[], []]);
  });
}

for (const [what, key] of [
  ["the membership", groupOf(2)],
  ["a taker", "-"],
]) {
  test(`only a lasting refusal of ${what} ends the replica`, async () => {
    const stage = newStage();
    const codes = ["too-many-keys", "too-many-waiters", "bad-lease"];
    stage.intercept = (line, peer) => {
      if (!line.startsWith("A") || !line.endsWith(` ${key}`)) return undefined;
      peer.members.clear();
      return `E#${tagOf(line)} A ${codes.shift() ?? "bad-lease"} ${key}`;
    };
    const member = new Member(stage.client, 2, { interval: 1 });
    const ended = assert.rejects(member.run, { code: "bad-lease" });
    await until(() => stage.clock.advance(1).then(async () => !(await isPending(ended))));
    assert.deepEqual([member.errors.length, stage.table.keys()], [2, []]);
  });
}

test("stop leaves the group at once, and keeps each key until its work has ended", async () => {
  const server = new FakeLockServer();
  const [member, locks] = [new Member(server.client(), 2), server.client()];
  member.stubborn = true;
  await server.advance(0);
  const stopped = member.spread.stop();
  await server.advance(2 * LEASE);

  assert.deepEqual([member.keys, await locks.holder(groupOf(2))], [[], null]);
  assert.ok((await locks.holder("s0")) && (await locks.holder("s1")));
  assert.deepEqual([await isPending(stopped), await isPending(member.run)], [true, true]);
  member.finish();
  await Promise.all([stopped, member.run, member.spread.run(() => assert.fail())]);
  assert.deepEqual([await locks.holder("s0"), member.errors], [null, []]);
});

test("stop returns inside the work and inside onError", { timeout: 20_000 }, async () => {
  const locks = new FakeLockServer().client();
  const spread = new Spread(locks, "g", shards(2));
  await spread.run(() => setImmediate().then(() => spread.stop()));

  const failing: Spread = new Spread(locks, "g", shards(2), { onError: () => failing.stop() });
  await failing.run(() => Promise.reject(new Error("mine")));
});

test("stop does not wait for the answer to a poll", async () => {
  const stage = newStage({ unavailableAfter: HOUR });
  const member = new Member(stage.client, 2);
  await stage.clock.advance(0);
  stage.intercept = (line) => (isPoll(line) ? "" : undefined);
  await stage.clock.advance(2 * INTERVAL);
  assert.equal(await isPending(member.spread.stop()), false);
});

test("closing the client ends run with an error after the work, and start without one", async () => {
  const server = new FakeLockServer();
  const locks = server.client();
  const member = new Member(locks, 2);
  member.stubborn = true;
  member.spread.start(({ signal }) => once(signal, "abort"));
  await server.advance(INTERVAL);
  const ended = assert.rejects(member.run, ClientClosedError);
  const closed = locks.close();
  await server.advance(INTERVAL);

  assert.deepEqual([member.keys, await isPending(ended)], [[], true]);
  member.finish();
  await Promise.all([ended, closed, member.spread.stop()]);
  assert.deepEqual(member.errors, []);
});

test("bad arguments fail before any server is asked", async () => {
  const stage = newStage();
  const cases: [unknown, unknown, RegExp][] = [
    ["g", [], /list of keys is empty/],
    ["g", ["a", "b", "a"], /"a" is listed twice/],
    ["g", shards(257), /spread has 257 keys.*at most 256.*buckets/],
    ["g", "abc", /must be an array/],
    ["g", ["a", 1], /the key must be/],
    ["", ["a"], /the group must be/],
    [["a"], undefined, /the group must be/],
    ["g\n", ["a"], /must not contain/],
  ];
  for (const [group, keys, message] of cases) {
    assert.throws(() => new Spread(stage.client, group as never, keys as never), message);
  }
  assert.throws(() => new Spread(stage.client, "g", ["a"], { lease: 0 }), /lease/);
  const largest = new Spread(stage.client, "g", shards(256));
  await assert.rejects(largest.run(0 as never), /must be a function/);
  assert.throws(() => largest.start(0 as never), /must be a function/);
  await stage.clock.advance(0);
  assert.deepEqual(stage.requests("A"), []);
});

test("a replica steps aside while its onError is still pending", async () => {
  const server = new FakeLockServer();
  const locks = server.client();
  const never = () => new Promise<void>(() => {});
  new Spread(server.client(), "g", shards(1), { onError: never }).start(never);
  await server.advance(0);
  await locks.acquire(groupOf(1), { mode: "shared" });
  await server.expire("s0");
  await server.advance(5 * INTERVAL);
  assert.equal((await locks.holder(groupOf(1)))?.holders, 1);
});
