// Builds the tarball from a copy of the sources, and uses it in an empty project.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { basename, join, resolve } from "node:path";
import { test } from "node:test";
import { testAddresses } from "./support/addresses.js";
import { startServer, temporaryDirectory } from "./support/server.js";

function run(cwd: string, command: string, LOCK_ADDR = ""): string {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(LOCK|NODE_TEST)_/.test(name),
  );
  const env = { ...Object.fromEntries(inherited), LOCK_ADDR };
  const result = spawnSync(command, { cwd, env, shell: true, encoding: "utf8", timeout: 180_000 });
  assert.equal(result.status, 0, `${command}\n${result.stdout}${result.stderr}`);
  return result.stdout;
}

function examples(page: string): string[] {
  return readFileSync(page, "utf8").match(/(?<=```js\n).*?(?=```)/gs) ?? [];
}

/** Copies the sources as a fresh clone has them. */
function clone(source: string): void {
  const filter = (path: string) =>
    !/^(node_modules|dist|build|\.check\.lock)$/.test(basename(path));
  cpSync(".", source, { recursive: true, filter });
}

function install(root: string): string {
  const [source, project] = [join(root, "source"), join(root, "project")];
  clone(source);
  symlinkSync(resolve("node_modules"), join(source, "node_modules"));
  run(source, "npm pack --pack-destination ..");
  mkdirSync(project);
  run(project, "npm init --yes && npm install --offline --no-audit ../caddylock-*.tgz");
  return project;
}

for (const flags of ["", "--install-links --omit=dev"]) {
  test(`the folder of a fresh clone works after npm install ${flags}`, () => {
    using directory = temporaryDirectory();
    const project = join(directory.path, "project");
    clone(join(directory.path, "source"));
    mkdirSync(project);
    run(project, `npm init --yes && npm install --prefer-offline --no-audit ${flags} ../source`);
    const print = 'console.log(require("caddylock").LockClient.name)';
    for (const node of ["node", "node --no-experimental-require-module"]) {
      assert.equal(run(project, `${node} -e '${print}'`), "LockClient\n");
    }
  });
}

test("after the README's install, npm ci works without the clone and the cache", () => {
  using directory = temporaryDirectory();
  const [source, project] = [join(directory.path, "caddylock"), join(directory.path, "project")];
  clone(join(source, "client/typescript"));
  mkdirSync(project);
  run(project, "npm init --yes");

  const commands =
    /## Install.*?```\n(.*?)\n```/s.exec(readFileSync("README.md", "utf8"))?.[1] ?? "";
  for (const command of commands.split("\n")) run(project, `${command} --no-audit`);

  rmSync(source, { recursive: true });
  run(project, "npm ci --offline --no-audit --cache ../empty");
  assert.equal(run(project, `node -p 'require("caddylock").LockClient.name'`), "LockClient\n");
});

test("the tarball works in an empty project", async (t) => {
  using directory = temporaryDirectory();
  await using server = await startServer();
  const project = install(directory.path);
  const [first = ""] = examples("README.md");
  const manual = examples("../../docs/use/typescript-client.md");

  await t.test("it contains only the library", () => {
    const files = readdirSync(join(project, "node_modules/caddylock")).sort();
    assert.deepEqual(files, ["LICENSE", "README.md", "dist", "package.json"]);
  });
  await t.test("the first example of the README and the manual runs", () => {
    assert.equal(manual[0], first);
    writeFileSync(join(project, "first.mjs"), first);
    assert.match(run(project, "node first.mjs", server.address), /token \d{19}/);
  });
  await t.test("the manual's tests pass", () => {
    cpSync("examples/testing", join(project, "app"), { recursive: true });
    writeFileSync(join(project, "app/package.json"), '{"type": "module"}');
    assert.match(run(project, "node app/report.test.js"), /pass 5/);
  });
  await t.test("the types and the code work from ESM and CommonJS", () => {
    cpSync("test/consumer/tsconfig.json", join(project, "tsconfig.json"));
    for (const name of ["use.mts", "use.cts"]) cpSync("test/consumer/use.ts", join(project, name));
    run(project, "tsc && tsc --noEmit --module preserve");
    for (const args of ["use.mjs", "use.cjs", "--no-experimental-require-module use.cjs"]) {
      assert.equal(run(project, `node ${args}`), "bigint true\n");
    }
  });
  await t.test("import and require give the same classes", () => {
    const same = 'm => console.log(m.LockError === require("caddylock").LockError)';
    assert.equal(run(project, `node -e 'import("caddylock").then(${same})'`), "true\n");
  });
});

test("Bun and Deno reach a name with several IP addresses", async (t) => {
  using directory = temporaryDirectory();
  const project = install(directory.path);
  run(project, "npm install --prefer-offline --no-audit bun@1.5.0 deno@2.9.6");
  cpSync("test/consumer/addresses.mjs", join(project, "addresses.mjs"));

  const programs = join(project, "node_modules/.bin");
  await t.test("Bun", (t) => testAddresses(t, project, join(programs, "bun")));
  await t.test("Deno", (t) => testAddresses(t, project, join(programs, "deno"), "run", "-A"));
});

test("the manual's recipe passes under Jest, and does not dial the real cluster", async (t) => {
  using directory = temporaryDirectory();
  const project = install(directory.path);
  run(project, "npm install --prefer-offline --no-audit --ignore-scripts jest@30.5.2");

  const application = `
    const locks = require("caddylock").LockClient.fromEnv({ logger: console });
    exports.sendReport = (send) => locks.request("k", { wait: 0, atLeast: 3_600_000 }, send);`;
  const tests = `
    ${examples("../../docs/use/testing.md").find((code) => code.includes("beforeAll"))}
    test.each([1, 2])("test %i finds the key free", () => sendReport(() => {}));
    test("the lock is lost", () =>
      expect(sendReport(() => server.expire("k"))).rejects.toThrow(require("caddylock").LockLostError));`;
  writeFileSync(join(project, "report.js"), application);
  writeFileSync(join(project, "report.test.js"), tests);

  const cluster = createServer((socket) => socket.resume()).listen(0, "127.0.0.1");
  t.after(() => cluster.close());
  await once(cluster, "listening");
  const { port } = cluster.address() as AddressInfo;
  const jest = "npx jest --json --testTimeout 60000 --cacheDirectory ../cache";
  assert.match(run(project, jest, `127.0.0.1:${port}`), /"numPassedTests":3/);

  // This process was blocked while Jest ran, so any dial still waits ahead of the probe.
  const probe = connect(port, "127.0.0.1");
  t.after(() => probe.destroy());
  const [[first]] = await Promise.all([once(cluster, "connection"), once(probe, "connect")]);
  assert.equal(first.remotePort, probe.localPort, "the application has dialled the real cluster");
});
