// Each test runs a small program in a process of its own, against a real server.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { LockClient } from "../src/index.js";
import { startServer, temporaryDirectory, until } from "./support/server.js";

const PRELUDE = `
  import assert from "node:assert/strict";
  import { LockClient } from "${new URL("../src/index.js", import.meta.url)}";
  const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
  const locks = LockClient.fromEnv();`;

/** Runs a program, which must end by itself and without a warning. */
function run(program: string, env: Record<string, string>): void {
  const { status, stderr } = spawnSync(process.execPath, ["--input-type=module"], {
    input: PRELUDE + program,
    env,
    encoding: "utf8",
    timeout: 60_000,
  });
  assert.deepEqual({ status, stderr }, { status: 0, stderr: "" });
}

const PROGRAMS = {
  "an idle client lets the process end": "",
  "a waiting acquire keeps the process running": `
    await locks.acquire("k");
    await assert.rejects(locks.acquire("k", { wait: 100 }), { name: "LockTimeoutError" });`,
  "a callback that waits only for its lock keeps the process running": `
    const lead = (lock) => new Promise((resolve) => { lock.signal.onabort = resolve; });
    await assert.rejects(locks.request("k", { atMost: 100 }, lead), { name: "LockLostError" });`,
  "an empty event loop tells a block, and keeps its key until it ends": `
    const lock = await locks.acquire("k");
    const dispose = lock[Symbol.asyncDispose];
    await new Promise((resolve) => { lock.signal.onabort = resolve; });
    assert.ok(await locks.holder("k"));
    await dispose();
    assert.equal(await locks.holder("k"), null);`,
  "a lease that ends while the event loop is blocked is lost at the next look": `
    const work = (lock) => {
      lock.renew(10).catch(() => {});
      block(20);
      assert.equal(lock.signal.aborted, true);
    };
    await assert.rejects(locks.request("k", work), { reason: "expired" });`,
  "a blocked event loop does not make the server look unavailable": `
    const call = locks.acquire("k");
    block(6000);
    await call;`,
  "a nextTick that Jest replaced before the import does not stop writes": `
    const real = process.nextTick;
    process.nextTick = Object.assign(() => {}, { clock: {} });
    const { nextTick } = await import("${new URL("../src/node/timers.js?again", import.meta.url)}");
    process.nextTick = real;
    await new Promise((resolve) => nextTick(resolve));`,
  "an exit listener does not see the released locks as held": `
    const all = [await locks.acquire("k"), await locks.acquire(["a", "b"])];
    process.on("exit", () => {
      for (const lock of all) assert.throws(() => lock.check(), { name: "ClientClosedError" });
    });
    process.exit();`,
  "times above 2^31 ms do not fire at once": `
    const long = 2 ** 34;
    const slow = LockClient.fromEnv({ pingInterval: long, dialTimeout: long });
    const lock = await slow.acquire("k", { atMost: long });
    const signal = AbortSignal.timeout(100);
    await assert.rejects(slow.acquire("k", { wait: long, signal }), { name: "TimeoutError" });
    lock.check();`,
  "a due ping leaves before the program's next step": `
    const { Socket } = await import("node:net");
    const busy = LockClient.fromEnv({ pingInterval: 100, pingTimeout: 1e6 });
    await busy.query("k");
    await locks.close();
    const { write } = Socket.prototype;
    let pings = 0;
    Socket.prototype.write = function (text) {
      if (text.includes("P#")) pings++;
      return write.call(this, text);
    };
    await new Promise(setImmediate);
    for (const end = performance.now() + 110; performance.now() < end; );
    pings = 0;
    await new Promise(setImmediate);
    assert.ok(pings > 0);`,
  "one signal aborts 1,000 waiters without a warning": `
    await locks.acquire("k");
    const controller = new AbortController();
    const wait = () => locks.acquire("k", { signal: controller.signal });
    const calls = Array.from({ length: 1000 }, () => assert.rejects(wait, { name: "AbortError" }));
    while ((await locks.query("k")).waiters < 1000);
    controller.abort();
    await Promise.all(calls);
    while ((await locks.query("k")).waiters > 0);`,
  "many clients cause no warning, and leave nothing after close": `
    const { createHook } = await import("node:async_hooks");
    await locks.close();
    const live = new Set();
    const init = (id, type) => ["Timeout", "TCPWRAP"].includes(type) && live.add(id);
    createHook({ init, destroy: (id) => live.delete(id) }).enable();
    const clients = Array.from({ length: 20 }, () => LockClient.fromEnv({ pingInterval: 1e6 }));
    await Promise.all(clients.map((client) => client.acquire("k", { mode: "shared" })));
    assert.ok(live.size > 40);
    await Promise.all(clients.map((client) => client.close()));
    assert.equal(process.listenerCount("beforeExit"), 0);
    while (live.size > 0) await new Promise(setImmediate);`,
};

for (const [title, program] of Object.entries(PROGRAMS)) {
  test(title, async () => {
    await using server = await startServer();
    run(program, { LOCK_ADDR: server.address });
  });
}

// Each of these programs has a prelude, which runs before the import of the client.
const SLEEP = `
  const real = Date.now;
  globalThis.slept = 0;
  Date.now = () => real() + slept;`;
const CLOCKS = {
  "a lease that ends during a sleep is lost at the first look": [
    SLEEP,
    `const lock = await locks.acquire("k");
    slept = 32_000;
    assert.throws(() => lock.check(), { reason: "expired", message: /paused/ });`,
  ],
  "a holder that only waits for its signal hears of a sleep": [
    SLEEP,
    `const quiet = LockClient.fromEnv({ pingInterval: 1e7, dialTimeout: 1e7 });
    const lead = (lock) => new Promise((resolve) => {
      lock.signal.onabort = resolve;
      setTimeout(() => { slept = 700_000; }, 200);
    });
    await assert.rejects(quiet.request("k", { lease: 600_000 }, lead), { reason: "expired" });`,
  ],
  "a fake Date ends no lock, whether it is installed before or after the import": [
    `globalThis.Date = class extends Date { static clock = {}; static now = () => fake; };
    globalThis.fake = 0;`,
    `const lock = await locks.acquire("k");
    fake = 1e13;
    Date.now = () => 2e13;
    await lock.release();`,
  ],
} as const;

for (const [title, [prelude, program]] of Object.entries(CLOCKS)) {
  test(title, async () => {
    await using server = await startServer();
    const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(prelude)}`;
    run(program, { LOCK_ADDR: server.address, NODE_OPTIONS });
  });
}

const ENDINGS = {
  "a natural exit": "",
  "process.exit": "process.exit();",
  "process.exit with a pending acquire": `locks.acquire("k", { lease }); process.exit();`,
  "process.exit after an unawaited release": "lock.release(); process.exit();",
  "an abort listener that exits during a release": `
    lock.signal.onabort = () => process.exit();
    await lock.release();`,
  "an abort listener that exits during a close": `
    lock.signal.onabort = () => process.exit();
    await locks.close();`,
  "an abort listener that exits during a detach": `
    await locks.release("kept", (await locks.holder("kept")).token);
    const detached = await locks.acquire("kept", { lease });
    detached.signal.onabort = () => process.exit();
    detached.detach();`,
  "process.exit just after a write": `
    locks.query("k"); locks.query("k");
    process.nextTick(process.exit);`,
};

// Each ending runs under a lock on "k".
const ENDINGS_IN_BLOCKS = {
  "process.exit": "process.exit();",
  "an uncaught exception": `
    process.on("exit", () => process.reallyExit(0));
    await new Promise(() => setImmediate(assert.fail));`,
  "an abort listener that exits during a close": `
    lock.signal.onabort = () => process.exit();
    await locks.close();`,
};

for (const [title, ending] of Object.entries(ENDINGS_IN_BLOCKS)) {
  test(`${title} under a callback leaves its key held`, async () => {
    await using server = await startServer();
    await using locks = new LockClient(server.address);
    // If the client released "k", it would do so before it releases "plain".
    const program = `
      await locks.request("k", { lease: 600_000 }, async (lock) => {
        await locks.acquire("plain", { lease: 600_000 });
        ${ending}
      });`;
    run(program, { LOCK_ADDR: server.address });
    await until(async () => (await locks.holder("plain")) === null);
    assert.ok(await locks.holder("k"));
  });
}

for (const secure of [false, true]) {
  for (const [title, ending] of Object.entries(ENDINGS)) {
    // Node holds back a second TLS write until the event loop turns. The manual states this limit.
    if (secure && title.endsWith("after a write")) continue;
    test(`${title} releases the locks ${secure ? "with" : "without"} TLS`, async () => {
      using directory = temporaryDirectory();
      await using server = await startServer(...(secure ? ["-tls", directory.path] : []));
      const ca = secure ? `${directory.path}/ca.pem` : "";
      await using locks = new LockClient(server.address, {
        tls: secure && { ca: readFileSync(ca) },
      });
      const program = `
        const lease = 600_000;
        await locks.acquire("kept", { atLeast: lease });
        const lock = await locks.acquire("k", { lease });`;
      run(program + ending, { LOCK_ADDR: server.address, LOCK_TLS_CA: ca });
      await until(async () => (await locks.holder("k")) === null);
      assert.ok(await locks.holder("kept"));
    });
  }
}
