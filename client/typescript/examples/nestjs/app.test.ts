import assert from "node:assert/strict";
import { test } from "node:test";
import { NestFactory } from "@nestjs/core";
import { SchedulerRegistry } from "@nestjs/schedule";
import { Test } from "@nestjs/testing";
import { ClientClosedError, LockClient } from "caddylock";
import { FakeLockServer } from "caddylock/testing";
import { defer, lastValueFrom } from "rxjs";
import { AppModule } from "./app.module";
import { DigestService } from "./digest.service";
import { LeaderService } from "./leader.service";

// The path is relative to the compiled test.
const { startServer, until } = require("../../../build/test/support/server.js");

test("NestJS fires in two replicas, and one sends the digest", async (t) => {
  await using server = await startServer();
  process.env.LOCK_ADDR = server.address;
  const send = t.mock.method(DigestService.prototype, "send");
  const replica = async () => {
    const app = await NestFactory.createApplicationContext(AppModule, { logger: ["error"] });
    const locks = app.get(LockClient);
    const job = app.get(SchedulerRegistry).getCronJob("digest");
    await job.fireOnTick();
    await until(() => !job.isCallbackRunning);
    await app.close();
    await assert.rejects(locks.query("billing/digest"), ClientClosedError);
  };
  await Promise.all([replica(), replica()]);
  assert.equal(send.mock.callCount(), 1);
});

test("with the fake, the digest is sent again after a minute", async (t) => {
  const server = new FakeLockServer();
  const app = await Test.createTestingModule({ imports: [AppModule] })
    .overrideProvider(LockClient)
    .useValue(server.client())
    .compile();
  const digest = app.get(DigestService);
  const send = t.mock.method(digest, "send");
  await digest.tick();
  await digest.tick();
  assert.equal(send.mock.callCount(), 1);
  await server.advance(60_000);
  await digest.tick();
  assert.equal(send.mock.callCount(), 2);
});

test("the leader resigns when the application closes", async () => {
  const server = new FakeLockServer();
  const app = await Test.createTestingModule({ imports: [AppModule] })
    .overrideProvider(LockClient)
    .useValue(server.client())
    .compile();
  await app.init();
  await until(() => app.get(LeaderService).election.leader());
  await app.close();
  assert.equal(await server.client().holder("billing/leader"), null);
});

test("a follower finds the leader's address, and later takes over with its own", async () => {
  const server = new FakeLockServer();
  const replica = async (url: string) => {
    process.env.ADVERTISE_URL = url;
    const service = new LeaderService(server.client());
    delete process.env.ADVERTISE_URL;
    service.onApplicationBootstrap();
    await server.advance(0);
    return service;
  };
  const first = await replica("https://10.0.3.17:8080");
  const second = await replica("https://10.0.3.18:8080");

  const urls = [await second.leaderUrl()];
  for (const service of [first, second]) {
    await service.onModuleDestroy();
    urls.push(await second.leaderUrl());
  }
  assert.deepEqual(urls, ["https://10.0.3.17:8080", "https://10.0.3.18:8080", null]);
});

test("a leader that throws leads again", async (t) => {
  const app = await Test.createTestingModule({ imports: [AppModule] })
    .overrideProvider(LockClient)
    .useValue(new FakeLockServer().client())
    .compile();
  app.useLogger(false);
  const lead = t.mock.method(app.get(LeaderService), "lead");
  lead.mock.mockImplementationOnce(() => Promise.reject(new Error("the database restarts")));

  await app.init();
  await until(() => lead.mock.callCount() === 2);
  await app.close();
});

test("an Observable runs under the lock only with lastValueFrom", async () => {
  const locks = new FakeLockServer().client();
  const work = defer(() => locks.holder("k"));

  assert.equal(await lastValueFrom(await locks.request("k", () => work)), null);
  assert.ok(await locks.request("k", () => lastValueFrom(work)));
});
