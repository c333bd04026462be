// The fake on a port.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { promisify } from "node:util";
import {
  ClientClosedError,
  LockClient,
  LockTimeoutError,
  LockUnavailableError,
} from "../src/index.js";
import { FakeLockServer } from "../src/testing.js";

const portOf = (address: string) => Number(address.split(":")[1]);

test("clients on the port and in memory share the keys, and wait in real time", async () => {
  await using server = new FakeLockServer();
  await using remote = new LockClient(await server.listen());
  const local = server.client();

  await remote.request("größe", () =>
    assert.rejects(local.acquire("größe", { wait: 20 }), LockTimeoutError),
  );
  await local.request("größe", () =>
    assert.rejects(remote.acquire("größe", { wait: 20 }), LockTimeoutError),
  );
});

test("an outage reaches a client on the port", async () => {
  await using server = new FakeLockServer();
  await using remote = new LockClient(await server.listen(), { unavailableAfter: 0 });
  const lock = await remote.acquire("k");

  server.disconnect();
  await assert.rejects(remote.query("k"), LockUnavailableError);
  server.reconnect();
  await lock.release();
});

test("a listening fake keeps its process running only during a call", async () => {
  const program = `
    import { FakeLockServer } from "${new URL("../src/testing.js", import.meta.url)}";
    const server = new FakeLockServer();
    await server.listen();
    await server.client().acquire("k", { lease: 50, renew: false });
    const locks = server.client();
    await locks.request("k", () => console.log("granted"));
    await locks.close();`;

  const args = ["--input-type=module", "-e", program];
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 60_000 });
  assert.equal(stdout, "granted\n");
});

test("install overrides a team's variables until close, also for a worker", async (t) => {
  const team = {
    LOCK_TLS: "true",
    LOCK_TLS_CA: "missing.pem",
    LOCK_ACCESS_TOKEN: "bad",
    LOCK_ACCESS_TOKEN_FILE: "missing.token",
  };
  const original = process.env;
  t.after(() => {
    process.env = original;
  });
  process.env = { ...team };
  const server = new FakeLockServer();
  await server.install();
  await server.install();
  await LockClient.fromEnv().acquire("k", { note: "parent" });

  const program = `
    import { LockClient } from "${new URL("../src/index.js", import.meta.url)}";
    console.log((await LockClient.fromEnv().holder("k")).note);`;
  const args = ["--input-type=module", "-e", program];
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 60_000 });
  assert.equal(stdout, "parent\n");

  await server.close();
  assert.deepEqual(process.env, team);
});

test("an installed fake wins over variables that are loaded later", async () => {
  await using server = new FakeLockServer();
  await server.install();
  Object.assign(process.env, { LOCK_ADDR: "127.0.0.1:1", LOCK_ACCESS_TOKEN_FILE: "missing.token" });
  await LockClient.fromEnv().acquire("k");
  assert.ok(await server.client().holder("k"));
});

test("an earlier client from the environment follows each installed fake", async (t) => {
  await using cluster = new FakeLockServer();
  const address = await cluster.listen();
  const original = process.env;
  t.after(() => {
    process.env = original;
  });
  process.env = { LOCK_ADDR: address, LOCK_NAME: "early" };
  await using locks = LockClient.fromEnv();
  await using explicit = new LockClient(address);
  const held = await locks.acquire("real", { lease: 3_600_000 });

  const fakes = [new FakeLockServer(), new FakeLockServer()];
  for (const fake of fakes) {
    await using server = fake;
    await server.install();
    assert.ok(await locks.tryAcquire("job"));
    assert.equal((await server.client().holder("job"))?.name, locks.name);
    assert.equal(await explicit.holder("job"), null);
    assert.equal(await locks.holder("real"), null);
    await held.renew();
  }
  assert.ok(await locks.holder("real"));

  await locks.close();
  for (const fake of fakes) assert.equal(await fake.client().holder("job"), null);
  await using later = new FakeLockServer();
  await later.install();
  await assert.rejects(locks.acquire("job"), ClientClosedError);
});

test("an earlier client closes after a fake that was closed during an outage", async (t) => {
  await using cluster = new FakeLockServer();
  const original = process.env;
  t.after(() => {
    process.env = original;
  });
  process.env = { LOCK_ADDR: await cluster.listen() };
  const locks = LockClient.fromEnv();
  await locks.acquire("real");

  const server = new FakeLockServer();
  await server.install();
  await locks.acquire("job");
  server.disconnect();
  await server.close();

  await locks.close();
  assert.equal(await cluster.client().holder("real"), null);
});

test("a client of an installed fake notices a loss, an outage and its end quickly", async () => {
  await using server = new FakeLockServer();
  await server.install();
  const locks = LockClient.fromEnv();
  await server.close(); // stops the real time

  const lock = await locks.acquire("k");
  await server.expire("k");
  assert.ok(lock.signal.aborted);

  server.disconnect();
  await Promise.all([assert.rejects(locks.query("k"), LockUnavailableError), server.advance(300)]);
  server.reconnect();
  await Promise.all([locks.query("k"), server.advance(300)]);
});

test("reset ends an outage and all locks", async () => {
  const server = new FakeLockServer();
  const locks = server.client();
  const forgotten = await locks.acquire("a");
  await locks.request("b", { atLeast: 3_600_000 }, () => {});
  server.disconnect();
  await server.advance(0);

  await server.reset();
  assert.ok(forgotten.signal.aborted);
  assert.ok(await locks.tryAcquire(["a", "b"]));
});

test("a bad port, a busy port and a bad request fail, and the fake stays usable", async () => {
  await using first = new FakeLockServer();
  await using second = new FakeLockServer();
  const address = await first.listen();

  await assert.rejects(first.listen(), /already listens/);
  await assert.rejects(second.listen(-1), /the port must be/);
  await assert.rejects(second.listen(portOf(address)), { code: "EADDRINUSE" });

  const socket = connect(portOf(await second.listen()), "127.0.0.1");
  socket.write("A#1 soon 0 k\n");
  assert.match(await text(socket), /^E malformed/);
});
