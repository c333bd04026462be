import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parseAddresses } from "../src/input/addresses.js";
import { readEnvironment } from "../src/input/environment.js";
import { nameInId, newClientId } from "../src/input/name.js";
import { readSecretFile } from "../src/input/secretfile.js";
import { parseSettings } from "../src/input/settings.js";
import { sortedKeys } from "../src/input/values.js";
import { startServer, temporaryDirectory } from "./support/server.js";
import { Stage } from "./support/stage.js";

const BAD_OPTIONS: [unknown, RegExp][] = [
  [{ lease: 0 }, /RangeError: lease must be a positive/],
  [{ lease: Infinity }, /RangeError: lease/],
  [{ lease: "30s" }, /TypeError: lease must be a number of milliseconds, not "30s"/],
  [{ wait: -1 }, /RangeError: wait/],
  [{ wait: NaN }, /RangeError: wait/],
  [{ wait: null }, /TypeError: wait/],
  [{ timeout: 5 }, /unknown option "timeout"; use lease or wait/],
  [{ Lease: 5 }, /unknown option "Lease"; use lease, /],
  [{ mode: "read" }, /TypeError: mode/],
  [{ limit: 1.5 }, /RangeError: limit/],
  [{ limit: 2, mode: "exclusive" }, /leave out mode/],
  [{ renew: "false" }, /TypeError: renew/],
  [{ atLeast: 2, atMost: 1 }, /must not exceed atMost/],
  [{ ifAvailable: true, wait: 5 }, /ifAvailable does not wait/],
  [{ steal: true }, /steal is not supported/],
  [{ signal: new AbortController() }, /controller.signal/],
  [{ signal: AbortSignal.abort() }, /AbortError/],
  [30_000, /options must be an object/],
];

test("bad arguments are rejected before anything is sent", async () => {
  const { client, sent, clock } = new Stage();
  await clock.advance(0);
  sent.length = 0;
  for (const [options, error] of BAD_OPTIONS) {
    await assert.rejects(
      client.request("k", options as never, () => {}),
      error,
    );
  }
  for (const key of ["", 5, undefined, "a\nb", "\ud800", "€".repeat(342), [], ["a", "a"]]) {
    await assert.rejects(client.acquire(key as never), /(Type|Range)Error: the .*key/);
  }
  for (const token of [17, "", "1 k", -1n, 2n ** 64n]) {
    await assert.rejects(client.release("k", token as never), /the token must be/);
  }
  await assert.rejects(client.request("k", {} as never), /must be a function/);
  await assert.rejects(client.tryAcquire("k", { wait: 5 } as never), /unknown option "wait"/);
  assert.deepEqual(sent, []);
});

test("bad client options are named", () => {
  for (const [options, error] of [
    [{ token: "x" }, /unknown option "token"/],
    [{ name: "…" }, /name must/],
    [{ accessToken: "short" }, /accessToken must/],
    [{ pingInterval: 0 }, /pingInterval must/],
    [{ logger: () => {} }, /logger must/],
    [{ hook: {} }, /hook must be a function/],
    [{ accessToken: "x".repeat(24), accessTokenFile: "f" }, /not both/],
    [{ accessTokenFile: "/missing" }, /accessTokenFile: ENOENT.*missing/],
    [{ accessTokenFile: "secret".repeat(5) }, /^(?!.*secret).*takes a path/],
    [{ tls: { certFile: "c", key: "-", keyFile: "k" } }, /either tls.key or tls.keyFile/],
    [{ tls: { keyFile: "-----BEGIN secret" } }, /^(?!.*secret).*takes a path/],
    [{ tls: { caFile: Buffer.from("x") } }, /tls.caFile must be the path of a file/],
    [{ tls: "true" }, /tls must/],
    [{ tls: { serverName: "x" } }, /unknown option "serverName"/],
    [{ tls: { ca: "ca.pem" } }, /contents of a PEM file/],
    [{ tls: { cert: "x" } }, /used together/],
    [{ tls: { cert: "x", key: "y" } }, /cannot load tls.cert/],
  ] as const) {
    assert.throws(() => parseSettings("a", options), error);
  }
});

test("addresses follow the rules of the command line", () => {
  for (const [text, expected] of Object.entries({
    "a, b:1;c:02\n[::1]": "a:7301|b:1|c:2|[::1]:7301",
    "'tcp://a：1/'\u00a0": "a:1",
    "unix//run/a b.sock, /b,unix:///c": "unix//run/a b.sock|unix//b|unix//c",
  })) {
    assert.equal(parseAddresses(text).join("|"), expected);
  }
  const bad = [
    undefined,
    [],
    "",
    "a,",
    ":1",
    "7301",
    "a:",
    "a:65536",
    "::1",
    "1.2.3",
    "unix/",
    "tls://a",
    "“a:1”",
    "redis://u:secret@a",
  ];
  for (const text of bad)
    assert.throws(() => parseAddresses(text), /^TypeError: (?!.*secret).*write/);
});

test("keys are sorted by their UTF-8 bytes", () => {
  assert.deepEqual(sortedKeys(["🔒", "～", "a", "Z"]), ["Z", "a", "～", "🔒"]);
});

test("long names keep their ends", () => {
  const id = newClientId("the nightly sync of invoices", "billing-worker-5d8f7c9b6-x7k2p.example");
  assert.equal(nameInId(id), "the-nightly-s_voices@billing-worke_-x7k2p");
  assert.equal(id.length, 64);
});

test("a lone surrogate in a name counts as a replacement character", () => {
  assert.equal(nameInId(newClientId("job\ud800", "")), "job-9be7a8");
});

test("only defined options override the variables", () => {
  const env = { LOCK_NAME: "export LOCK_NAME='job'", LOCK_TLS: "on" };
  const { options } = readEnvironment(env, { name: undefined, tls: false });
  assert.deepEqual([options.name, options.tls], ["job", false]);
});

test("duplicates and times like seconds cause warnings", async () => {
  const warningsOf = async (addresses: string, options: object) => {
    const warnings: string[] = [];
    const logger = { warn: (message: string) => warnings.push(message) };
    await parseSettings(addresses, { logger, ...options });
    return warnings.join();
  };
  assert.match(await warningsOf("a,A", {}), /duplicate/);
  assert.match(await warningsOf("localhost", { dialTimeout: 5 }), /dialTimeout is only 5 millis/);
  assert.equal(await warningsOf("localhost", { unavailableAfter: 0 }), "");
});

test("a token file is read at each use, and its last good token outlasts a bad one", async () => {
  using directory = temporaryDirectory();
  const accessTokenFile = join(directory.path, "token");
  const write = (text: string) => writeFileSync(accessTokenFile, text, { mode: 0o600 });
  const warnings: string[] = [];
  const logger = { warn: (message: string) => warnings.push(message) };
  write("a".repeat(24));
  const { accessToken } = parseSettings("localhost", { accessTokenFile, logger });
  write(`${"b".repeat(24)}\r\n`);
  assert.equal(accessToken?.(), "b".repeat(24));
  write("secret");
  assert.deepEqual([accessToken?.(), await accessToken?.()], Array(2).fill("b".repeat(24)));
  assert.equal(warnings.length, 1);
  assert.match(warnings.join(), /^(?!.*secret).*last good.*accessTokenFile/);
});

test("a token file may be UTF-16, as PowerShell writes it", () => {
  using directory = temporaryDirectory();
  const accessTokenFile = join(directory.path, "token");
  const bytes = Buffer.from(`\ufeff# nightly\r\n${"a".repeat(24)}\r\n`, "utf16le");
  for (const content of [bytes, Buffer.from(bytes).swap16()]) {
    writeFileSync(accessTokenFile, content, { mode: 0o600 });
    assert.equal(parseSettings("localhost", { accessTokenFile }).accessToken?.(), "a".repeat(24));
  }
});

test("a key of another algorithm and a truncated CA file are rejected", async () => {
  using directory = temporaryDirectory();
  await using _ = await startServer("-tls", directory.path);
  const [ca, cert] = ["ca", "client"].map((name) => readFileSync(`${directory.path}/${name}.pem`));
  const key = generateKeyPairSync("ed448").privateKey.export({ type: "pkcs8", format: "pem" });
  assert.throws(() => parseSettings("a", { tls: { cert, key } }), /another certificate/);
  const truncated = `${ca}${ca}`.slice(0, -100);
  assert.throws(() => parseSettings("a", { tls: { ca: truncated } }), /truncated/);
});

test("a key file must not be open to other users", () => {
  using directory = temporaryDirectory();
  const path = join(directory.path, "key");
  writeFileSync(path, "");
  const warningsWith = (mode: number) => {
    const warnings: string[] = [];
    chmodSync(path, mode);
    readSecretFile(path, warnings);
    return warnings.join();
  };
  assert.equal(warningsWith(0o600), "");
  assert.match(warningsWith(0o604), /can read/);
  assert.throws(() => warningsWith(0o602), /can write/);
  chmodSync(directory.path, 0o777);
  assert.throws(() => warningsWith(0o600), /can replace/);
});
