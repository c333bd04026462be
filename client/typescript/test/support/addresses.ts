// The cases of a name with several IP addresses, for any runtime that can run the client.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import { Worker } from "node:worker_threads";
import { startServer } from "./server.js";

const SERVER = "127.0.0.1";
/** Nothing listens here, so an attempt fails at once, as it does without a route. */
const UNREACHABLE = "::1";
const SILENT = "127.0.0.2";

const CASES = {
  "an address that needs more than 250 ms is not abandoned": {
    addresses: [SERVER, UNREACHABLE],
    step: 300,
  },
  "a longer time that the program has set applies": {
    addresses: [SERVER, UNREACHABLE],
    step: 1100,
    attemptTime: 60_000,
  },
  "a program exits although it has connected through the second address": {
    addresses: [UNREACHABLE, SERVER],
    leavesOpen: true,
  },
  "a silent first address is passed": { addresses: [SILENT, SERVER] },
  "a silent first address is passed within a short dial timeout": {
    addresses: [SILENT, SERVER],
    dialTimeout: 900,
  },
};

/** Makes Linux ignore dials to a port: its listener accepts nothing, and its backlog is full. */
async function silence(t: TestContext, port: number): Promise<void> {
  const listener = new Worker(
    `require("node:net").createServer().listen({ host: "${SILENT}", port: ${port}, backlog: 1 }, () => {
      require("node:worker_threads").parentPort.postMessage("listening");
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
    });`,
    { eval: true },
  );
  await once(listener, "message");
  const backlog = [connect(port, SILENT), connect(port, SILENT)];
  t.after(() => {
    for (const socket of backlog) socket.destroy();
    return listener.terminate();
  });
  await Promise.all(backlog.map((socket) => once(socket, "connect")));
}

/** Runs the directory's addresses.mjs for each case. The command is the runtime and its flags. */
export async function testAddresses(
  t: TestContext,
  cwd: string,
  runtime: string,
  ...flags: string[]
): Promise<void> {
  await using server = await startServer();
  const port = Number(server.address.split(":")[1]);
  // The last two keep Deno and Bun from contacting their makers.
  const env = {
    PATH: process.env.PATH,
    LOCK_ADDR: server.address,
    DENO_NO_UPDATE_CHECK: "1",
    DO_NOT_TRACK: "1",
  };

  for (const [name, given] of Object.entries(CASES)) {
    const hasSilent = given.addresses.includes(SILENT);
    const skip = hasSilent && process.platform !== "linux" && "the silent address needs Linux";
    await t.test(name, { skip }, async (t) => {
      if (hasSilent) await silence(t, port);
      const args = [...flags, "addresses.mjs", JSON.stringify(given)];
      const { stdout } = await promisify(execFile)(runtime, args, { cwd, env, timeout: 120_000 });
      assert.match(stdout, /token \d{19}/);
    });
  }
}
