// Elections in virtual time. Only the pause after an error takes real time.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { setImmediate, setTimeout } from "node:timers/promises";
import { Election, type Term } from "../src/election.js";
import { ClientClosedError, LockLostError, LockUnavailableError } from "../src/index.js";
import { FakeLockServer } from "../src/testing.js";
import { until } from "./support/server.js";
import { Stage } from "./support/stage.js";

const HOUR = 3_600_000;

/** A leader whose work ends only when it was told and the test lets it. */
function slowLeader() {
  const terms: Term[] = [];
  const gate = new EventTarget();
  const lead = async (term: Term) => {
    terms.push(term);
    await Promise.all([once(term.signal, "abort"), once(gate, "open")]);
  };
  return { terms, lead, finish: () => gate.dispatchEvent(new Event("open")) };
}

/** Returns a client whose first two acquires are refused. */
function refusedTwice(code: string) {
  const stage = new Stage();
  stage.network.instant = true;
  stage.intercept = (line) =>
    line.startsWith("A") && stage.requests("A").length <= 2
      ? `E${line.slice(1, line.indexOf(" "))} A ${code} k`
      : undefined;
  return stage.client;
}

test("the fake names a leader right after its start", async () => {
  for (const lease of [undefined, 15_000]) {
    const election = new Election(new FakeLockServer().client({ name: "red" }), "k", { lease });
    election.start((term) => once(term.signal, "abort"));
    assert.match((await election.leader())?.name ?? "", /^red/);
    await election.stop();
  }
});

test("a candidate asks for offers only with a lease below 30 seconds", async () => {
  for (const lease of [29_999, 30_000, undefined]) {
    const stage = new Stage();
    await new Election(stage.client, "k", { lease }).run(() => {});
    assert.equal(stage.requests("A")[0]?.line.includes("+offer"), lease === 29_999);
  }
});

test("stop tells the work, waits for it, and then resigns", async () => {
  const server = new FakeLockServer();
  const red = new Election(server.client({ name: "red" }), "k");
  const blue = new Election(server.client({ name: "blue" }), "k");
  const { terms, lead, finish } = slowLeader();
  const runs = [red.run(lead)];
  await server.advance(0);
  runs.push(blue.run((term) => terms.push(term)));
  await server.advance(0);
  assert.equal(terms[0]?.held, true);
  const stopped = red.stop().then(() => terms[0]?.held);
  await server.advance(HOUR);
  assert.deepEqual([terms.length, terms[0]?.signal.aborted], [1, true]);
  assert.match((await blue.leader())?.name ?? "", /^red/);
  assert.equal(await Promise.race([stopped, setImmediate("waiting")]), "waiting");
  finish();
  assert.equal(await stopped, false);
  await Promise.all(runs);
  assert.deepEqual([terms.length, await blue.leader()], [2, null]);
});

test("a leader that catches the error of checkLock campaigns again", async () => {
  const server = new FakeLockServer();
  const errors: unknown[] = [];
  const onError = (error: unknown) => errors.push(error);
  let terms = 0;
  await new Election(server.client(), "k", { interval: 1, onError }).run(async (term) => {
    if (++terms > 1) return;
    await server.expire("k");
    assert.throws(term.checkLock, LockLostError);
  });
  assert.deepEqual([terms, errors.map((error) => error instanceof LockLostError)], [2, [true]]);
});

test("stop ends a wait, a pause, an abortable call and later runs without an error", async () => {
  const server = new FakeLockServer();
  const errors: unknown[] = [];
  const options = { interval: HOUR, onError: (error: unknown) => errors.push(error) };
  const election = new Election(server.client(), "k", options);
  const runs = [1, 2, 3].map(() => election.run(({ signal }) => setTimeout(HOUR, 0, { signal })));
  await server.expire("k");
  await until(() => errors.length);
  assert.equal((await server.client().query("k")).waiters, 1);
  await election.stop();
  await Promise.all([...runs, election.run(() => assert.fail())]);
  assert.deepEqual([errors.length, await election.leader()], [1, null]);
  assert.ok(errors[0] instanceof LockLostError);
});

test("run goes on through a loss, an outage and an error that a loss caused", async () => {
  const server = new FakeLockServer();
  const errors: unknown[] = [];
  const options = { lease: 10_000, interval: 1, onError: (error: unknown) => errors.push(error) };
  let terms = 0;
  const run = new Election(server.client(), "k", options).run(async ({ signal }) => {
    if (++terms === 3) return;
    await once(signal, "abort");
    if (terms === 2) throw new RangeError("the database rejected the token");
  });
  const advanceUntil = (done: () => unknown) => until(() => server.advance(1000).then(done));
  await server.advance(0);
  server.disconnect();
  await advanceUntil(() => errors.length >= 2);
  server.reconnect();
  await advanceUntil(() => terms === 2);
  await server.expire("k");
  await run;
  const kinds = [errors[0], errors[1], errors.at(-1)].map((error) => Object(error).constructor);
  assert.deepEqual(kinds, [LockLostError, LockUnavailableError, RangeError]);
});

test("a refusal that can pass is tried again", async () => {
  const codes = ["too-many-keys", "too-many-waiters", "too-many-conns", "a-new-code"];
  for (const code of codes) {
    const seen: string[] = [];
    const onError = (error: unknown) => seen.push(Object(error).code);
    await new Election(refusedTwice(code), "k", { interval: 1, onError }).run(() => seen.push(""));
    assert.deepEqual(seen, [code, code, ""]);
  }
});

test("a lasting refusal ends the run", async () => {
  for (const code of ["bad-key", "bad-lease", "denied", "cert-revoked"]) {
    const run = new Election(refusedTwice(code), "k").run(() => {});
    await assert.rejects(run, { code });
  }
});

test("an error of the leader ends the run, even if it is about another lock", async () => {
  const election = new Election(new FakeLockServer().client(), "k");
  for (const error of [new Error("mine"), new LockLostError("other", 1n, "taken")]) {
    const run = election.run(() => Promise.reject(error));
    await assert.rejects(run, error);
    assert.equal(await election.leader(), null);
  }
});

test("closing the client keeps the key until the work has ended", async () => {
  const server = new FakeLockServer();
  const [locks, rival] = [server.client(), server.client()];
  const { terms, lead, finish } = slowLeader();
  const run = assert.rejects(new Election(locks, "k").run(lead), ClientClosedError);
  await server.advance(0);
  const closed = locks.close();
  await server.advance(1000);
  assert.deepEqual([terms[0]?.signal.aborted, terms[0]?.held], [true, false]);
  assert.equal((await rival.holder("k"))?.token, terms[0]?.token);
  finish();
  await Promise.all([run, closed]);
  assert.equal(await rival.holder("k"), null);
});

test("bad arguments fail at once", async () => {
  const locks = new FakeLockServer().client();
  assert.throws(() => new Election("k" as never, "k"), /must be a LockClient/);
  assert.throws(() => new Election(locks, ""), /the key must be/);
  for (const name of ["lease", "interval", "onError", "unknown"]) {
    assert.throws(() => new Election(locks, "k", { [name]: 0 }), new RegExp(name));
  }
  await assert.rejects(new Election(locks, "k").run(0 as never), /must be a function/);
});

test("stop returns inside the leader and inside onError", { timeout: 20_000 }, async () => {
  const election = new Election(new FakeLockServer().client(), "k");
  await election.run(async (term) => {
    await setImmediate();
    await election.stop();
    assert.deepEqual([term.held, (await election.leader())?.token], [false, term.token]);
  });
  assert.equal(await election.leader(), null);
  const onError = (): Promise<void> => refused.stop();
  const refused = new Election(refusedTwice("too-many-keys"), "k", { onError });
  await refused.run(() => assert.fail());
});

test("a leader that cannot renew is told a quarter before its lease ends", async () => {
  const server = new FakeLockServer();
  const election = new Election(server.client(), "k", { onError: () => {} });
  const { terms, lead, finish } = slowLeader();
  election.start(lead);
  await server.advance(0);
  server.disconnect();

  await server.advance(22_499);
  assert.equal(terms[0]?.held, true);
  await server.advance(1);
  assert.equal(terms[0]?.signal.aborted, true);

  finish();
  await election.stop();
});

test("start outlives every error of its leader, and of onError", async () => {
  const logged: string[] = [];
  const locks = new FakeLockServer().client({ logger: { warn: (line) => logged.push(line) } });
  const onError = () => Promise.reject(new Error("no pager"));
  const election = new Election(locks, "k", { interval: 1, onError });
  const errors = [new Error("no database"), new ClientClosedError()];

  let terms = 0;
  election.start(() => {
    const error = errors[terms++];
    if (error) throw error;
  });
  await until(() => terms === 3);
  await election.stop();

  assert.equal(logged.length, 2);
  assert.match(logged[0] ?? "", /no database.*no pager/s);
});

test("start without a handler or a logger prints a refusal, but not a close", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const closing = new FakeLockServer().client();
  new Election(closing, "k").start(({ signal }) => once(signal, "abort"));
  await closing.close();

  new Election(refusedTwice("denied"), "k").start(() => {});
  await until(() => warn.mock.callCount());
  assert.match(warn.mock.calls[0]?.arguments[0], /"k" leaves the election.*denied/s);
});
