import { once } from "node:events";
import {
  Election,
  type ElectionOptions,
  Spread,
  type SpreadTerm,
  type Term,
} from "../src/election.js";
import {
  ClientClosedError,
  type ClientOptions,
  type Holder,
  type Keys,
  type Lock,
  LockClient,
  type LockOptions,
  LockReleasedError,
  type MultiLock,
  type Pool,
} from "../src/index.js";
import { FakeLockServer } from "../src/testing.js";

type Fields = Record<string, string | undefined>;
export type Answer = Record<string, unknown> | undefined;

/** The error that `leave fail=true` raises in the body of a run. */
export class BodyError extends Error {}

/** Executes the commands of the conformance suite. */
export class Commands {
  #opened: LockClient | undefined;
  readonly #locks = new Map<string | undefined, Lock | MultiLock>();
  readonly #cancels = new Map<string | undefined, AbortController>();
  readonly #leaves = new Map<string | undefined, (fail: boolean) => void>();

  constructor(private readonly print: (id: string, outcome: string, answer: Answer) => void) {}

  readonly #verbs: Record<string, (fields: Fields, id: string) => unknown> = {
    open: (f) => {
      this.#opened = new LockClient(list(f.addr), clientOptions(f));
    },
    "open-env": () => {
      this.#opened = LockClient.fromEnv();
    },
    acquire: async (f, id) => this.#keep(id, await this.#acquire(f, id)),
    run: (f, id) => this.#request(f, id),
    campaign: (f, id) => this.#campaign(f, id),
    spread: (f, id) => this.#spread(f, id),
    resign: (f) => this.#cancels.get(f.call)?.abort(),
    fake: async () => ({ addr: await new FakeLockServer().listen() }),
    leave: (f) => this.#leaves.get(f.key ? `${f.call} ${f.key}` : f.call)?.(f.fail === "true"),
    cancel: (f) => this.#cancels.get(f.call)?.abort(),
    release: (f) => this.#lock(f).release(),
    renew: (f) => this.#lock(f).renew(number(f.lease)).catch(closedAsReleased),
    detach: (f) => this.#lock(f).detach(),
    check: (f) => this.#check(f).catch(closedAsReleased),
    watch: async (f) => {
      const { signal } = this.#lock(f);
      await aborted(signal);
      closedAsReleased(signal.reason);
    },
    "release-token": ({ key = "", token = "" }) => this.#client.release(key, token),
    "renew-token": ({ key = "", token = "", lease }) =>
      this.#client.renew(key, token, Number(lease)),
    query: async ({ key = "" }) => {
      const { token, leaseLeft, waiters } = await this.#client.query(key);
      return { token: token ?? 0, left: leaseLeft, waiters };
    },
    holder: async ({ key = "" }) => holderFields(await this.#client.holder(key)),
    leader: async ({ key = "" }) => holderFields(await new Election(this.#client, key).leader()),
    close: async () => {
      await this.#client.close();
      if (process.getActiveResourcesInfo().includes("Timeout")) throw new Error("a timer remains");
    },
  };

  async run(id: string, verb: string, fields: Fields): Promise<Answer> {
    const action = this.#verbs[verb];
    if (!action) throw new Error(`unknown verb ${verb}`);
    return (await action(fields, id)) as Answer;
  }

  get #client(): LockClient {
    if (!this.#opened) throw new Error("no client is open");
    return this.#opened;
  }

  #lock(fields: Fields): Lock | MultiLock {
    const lock = this.#locks.get(fields.lock);
    if (!lock) throw new Error(`unknown lock ${fields.lock}`);
    return lock;
  }

  #signal(id: string): AbortSignal {
    const controller = new AbortController();
    this.#cancels.set(id, controller);
    return controller.signal;
  }

  #keep(id: string, lock: Lock | MultiLock): Answer {
    this.#locks.set(id, lock);
    const locks = "locks" in lock ? lock.locks : [lock];
    return { key: locks.map(({ key }) => key), token: locks.map(({ token }) => token) };
  }

  async #check(fields: Fields): Promise<void> {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, number(fields.block) ?? 0);
    this.#lock(fields).check();
  }

  #campaign(fields: Fields, id: string): Promise<void> {
    const election = new Election(
      this.#client,
      fields.key ?? "",
      this.#electionOptions(fields, id),
    );
    return this.#serve(election, (term: Term) => this.#lead(term, id), fields, id);
  }

  #spread(fields: Fields, id: string): Promise<void> {
    const options = this.#electionOptions(fields, id);
    const spread = new Spread(this.#client, fields.group ?? "", list(fields.keys), options);
    const work = (term: SpreadTerm) => this.#work(term, fields.stubborn === "true", id);
    return this.#serve(spread, work, fields, id);
  }

  #electionOptions(fields: Fields, id: string): ElectionOptions {
    return {
      lease: number(fields.lease),
      margin: number(fields.margin),
      interval: number(fields.interval),
      note: fields.note,
      onError: (error) => this.print(id, "reported", { message: error }),
    };
  }

  async #serve<Work>(
    service: { run(work: Work): Promise<void>; start(work: Work): void; stop(): Promise<void> },
    work: Work,
    fields: Fields,
    id: string,
  ): Promise<void> {
    const resigned = aborted(this.#signal(id)).then(() => service.stop());
    if (fields.background !== "true") return service.run(work);
    service.start(work);
    await resigned;
  }

  async #work({ key, token, signal }: SpreadTerm, stubborn: boolean, id: string): Promise<void> {
    const left = new Promise<boolean>((resolve) => this.#leaves.set(`${id} ${key}`, resolve));
    this.print(id, "entered", { key, token, at: Date.now() });

    await Promise.race([left, aborted(signal)]);
    if (signal.aborted) this.print(id, "told", { key, token, at: Date.now() });
    if ((stubborn || !signal.aborted) && (await left)) throw new BodyError();
    signal.throwIfAborted();
  }

  async #lead({ token, signal }: Term, id: string): Promise<void> {
    const left = new Promise<boolean>((resolve) => this.#leaves.set(id, resolve));
    this.print(id, "entered", { token });

    if ((await Promise.race([left, aborted(signal)])) === true) throw new BodyError();
    if (signal.aborted) this.print(id, "told", {});
  }

  #acquire(fields: Fields, id: string): Promise<Lock | MultiLock> {
    const options = lockOptions(fields, this.#signal(id));
    if (fields.any !== undefined) return this.#client.acquire(pool(fields), options);
    return this.#client.acquire(keys(fields), options);
  }

  #request(fields: Fields, id: string): Promise<void> {
    const signal = this.#signal(id);
    const left = new Promise<boolean>((resolve) => this.#leaves.set(id, resolve));
    const body = async (lock: Lock | MultiLock) => {
      this.print(id, "entered", this.#keep(id, lock));
      const told = fields.stubborn === "true" ? [] : [signal, lock.signal].map(aborted);
      if ((await Promise.race([left, ...told])) === true) throw new BodyError();
      signal.throwIfAborted();
    };

    const options = lockOptions(fields, signal);
    if (fields.any !== undefined) return this.#client.request(pool(fields), options, body);
    return this.#client.request(keys(fields), options, body);
  }
}

/** The suite calls a lock released even if close released it. */
function closedAsReleased(error: unknown): never {
  throw error instanceof ClientClosedError ? new LockReleasedError("") : error;
}

async function aborted(signal: AbortSignal): Promise<void> {
  if (!signal.aborted) await once(signal, "abort");
}

function holderFields(holder: Holder | null): Answer {
  const { token = 0, holders = 0, age = 0, name, note = "" } = holder ?? {};
  return { token, holders, age, name: name ?? "", note };
}

function number(text: string | undefined): number | undefined {
  return text === undefined ? undefined : Number(text);
}

function list(text: string | undefined): string[] {
  return text ? text.split(",") : [];
}

function keys(fields: Fields): Keys {
  return fields.key ?? list(fields.keys);
}

function pool(fields: Fields): Pool {
  return { any: list(fields.any), take: number(fields.take) };
}

function lockOptions(fields: Fields, signal: AbortSignal): LockOptions {
  return {
    lease: number(fields.lease),
    margin: number(fields.margin),
    wait: number(fields.wait),
    renew: fields.renew !== "false",
    mode: fields.shared === "true" ? "shared" : undefined,
    limit: number(fields.limit),
    atLeast: number(fields["at-least"]),
    atMost: number(fields["at-most"]),
    note: fields.note,
    monitor: number(fields.monitor),
    signal,
  };
}

function clientOptions(fields: Fields): ClientOptions {
  return {
    name: fields.name,
    accessToken: fields["access-token"],
    accessTokenFile: fields["access-token-file"],
    tls: tlsOption(fields),
    pingInterval: number(fields["ping-interval"]),
    pingTimeout: number(fields["ping-timeout"]),
    dialTimeout: number(fields["dial-timeout"]),
    unavailableAfter: number(fields["unavailable-after"]),
  };
}

function tlsOption(fields: Fields): ClientOptions["tls"] {
  if (fields.tls === "false") return false;
  if (!Object.keys(fields).some((name) => name.startsWith("tls-"))) return undefined;
  return {
    caFile: fields["tls-ca"],
    certFile: fields["tls-cert"],
    keyFile: fields["tls-key"],
    servername: fields["tls-server-name"],
  };
}
