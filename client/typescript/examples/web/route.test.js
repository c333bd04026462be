// Runs the manual's route for Express and Fastify. Only the lock client's time is virtual.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import express from "express";
import fastify from "fastify";
import { until } from "../../build/test/support/server.js";
import { Stage } from "../../build/test/support/stage.js";

const KEY = "billing/gpu";
const DOUBT = 50_000;

const page = readFileSync(new URL("../../../../docs/use/blocks.md", import.meta.url), "utf8");
const [recipe] = /(?<=```js\nimport \{ LockClient \} from "caddylock";\n).*?(?=```)/s.exec(page);

/** Serves the recipe with one framework. Returns its URL and the stage of its lock client. */
async function serve(t, framework, draw) {
  const [expressApp, fastifyApp] = [express().set("env", "test"), fastify()];
  let stage;
  const fromEnv = (options) => {
    stage = new Stage("a", options);
    stage.network.instant = true;
    return stage.client;
  };
  const load = new Function("LockClient", "expressApp", "fastifyApp", "draw", recipe);
  load({ fromEnv }, expressApp, fastifyApp, draw);

  await fastifyApp.ready();
  const server = (framework === "Express" ? expressApp : fastifyApp.server).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  return { stage, url: `http://127.0.0.1:${server.address().port}/render` };
}

for (const framework of ["Express", "Fastify"]) {
  test(`${framework}: a request waits for a server that is back from a power cut`, async (t) => {
    const { stage, url } = await serve(t, framework, () => "image");
    stage.intercept = (line) => {
      const secondsLeft = (DOUBT - stage.clock.now()) / 1000;
      if (!line.startsWith("A") || secondsLeft <= 0) return undefined;
      return `E${line.split(" ")[0].slice(1)}+doubt=${secondsLeft.toFixed(3)} A not-ready ${KEY}`;
    };

    const answered = fetch(url, { method: "POST" });
    await until(() => stage.requests("A").length);
    await stage.clock.advance(DOUBT + 1000);
    const response = await answered;
    assert.deepEqual([response.status, await response.text()], [200, "image"]);
  });

  test(`${framework}: callers that leave give up a wait, but not running work`, async (t) => {
    const finishes = [];
    const draw = () => new Promise((resolve) => finishes.push(resolve));
    const { stage, url } = await serve(t, framework, draw);
    const waiters = async () => (await stage.client.query(KEY)).waiters;

    const left = new AbortController();
    const call = () => assert.rejects(fetch(url, { method: "POST", signal: left.signal }));
    const calls = [call(), call()];
    await until(async () => finishes.length === 1 && (await waiters()) === 1);
    left.abort();
    await Promise.all(calls);
    await until(async () => (await waiters()) === 0);
    assert.ok(await stage.client.holder(KEY));

    finishes[0]("image");
    await until(async () => (await stage.client.holder(KEY)) === null);
    assert.equal(finishes.length, 1);
  });
}
