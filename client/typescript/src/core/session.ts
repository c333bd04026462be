import { ClientClosedError, LossReason } from "../errors.js";
import { secondsHint, type TimeOption } from "../input/seconds.js";
import type { Settings } from "../input/settings.js";
import { quote } from "../text.js";
import { ChurnMap } from "./churnmap.js";
import type { Clock } from "./clock.js";
import type { Connection } from "./connection.js";
import { HeldKeys } from "./heldkeys.js";
import { Identity } from "./identity.js";
import type { HeldLock } from "./lock.js";
import { RELEASE_TIMEOUT } from "./release.js";
import { Replay } from "./replay.js";
import { Ring } from "./ring.js";
import { Router } from "./router.js";
import type { Hooks, Runtime } from "./runtime.js";
import { Sleeper } from "./sleeper.js";

/** How long a failed acquire waits for its cleanup, which then continues in the background. */
const CLEANUP_TIMEOUT = 1000;
const MAX_RECENT_GRANTS = 2048;

/** The state of one client, which all its operations share. */
export class Session implements Hooks {
  state: "open" | "closing" | "closed" = "open";
  readonly clock: Clock;
  readonly log: Settings["log"];
  readonly identity: Identity;
  readonly router: Router;
  readonly replay = new Replay(this);
  /** The held locks, by the tags of their acquires. */
  readonly locks = new ChurnMap<number, HeldLock>();
  readonly heldKeys = new HeldKeys();
  /** The tokens delivered last. They distinguish a duplicate reply from a stray grant. */
  readonly recentGrants = new Ring<string>(MAX_RECENT_GRANTS);
  /** Each kind of request goes round the connections by itself. */
  readonly turns = { A: 0, R: 0, K: 0, C: 0, Q: 0, W: 0 };

  /** The topics of the warnings that are given only once. */
  readonly #warned = new Set<string>();
  /** Counts the reasons to keep the process running. */
  #refs = 0;
  /** Counts the calls, cleanups and blocks that close waits for. */
  #tasks = 0;
  #onIdle: (() => void) | undefined;
  #closed: Promise<void> | undefined;
  readonly #stopRuntime: () => void;

  constructor(
    readonly settings: Settings,
    readonly runtime: Runtime,
  ) {
    this.clock = runtime.clock;
    this.log = settings.log;
    this.identity = new Identity(settings.id, this.clock);
    this.router = new Router(this);
    this.#stopRuntime = runtime.start(this);
    for (const link of this.router.configured) link.dialAt(this.clock.now());
  }

  warnOnce(topic: string, message: string): void {
    if (!this.#warned.has(topic)) this.log("warn", message);
    this.#warned.add(topic);
  }

  warnIfSeconds(option: TimeOption, time: number): void {
    const hint = secondsHint(option, time);
    if (hint) this.warnOnce(option, hint);
  }

  /** Keeps the process running until unref. */
  ref(): void {
    if (this.#refs++ === 0) this.runtime.keepAlive(true);
  }

  unref(): void {
    if (--this.#refs === 0) this.runtime.keepAlive(false);
  }

  /** Makes close wait for endTask. */
  beginTask(): void {
    this.#tasks++;
  }

  endTask(): void {
    if (--this.#tasks === 0) this.#onIdle?.();
  }

  /** Makes both close and the process wait for endCall. */
  beginCall(): void {
    this.ref();
    this.beginTask();
  }

  endCall(): void {
    this.unref();
    this.endTask();
  }

  /** Makes both close and the process wait for a task. */
  call<T>(task: Promise<T>): Promise<T> {
    this.beginCall();
    return task.finally(() => this.endCall());
  }

  /** Makes close wait for a task, but not the process. */
  track(task: Promise<void>): Promise<void> {
    this.beginTask();
    return task.finally(() => this.endTask());
  }

  waitBriefly(cleanup: Promise<void>): Promise<void> {
    return new Sleeper(this.clock).waitFor(cleanup, CLEANUP_TIMEOUT);
  }

  /** Releases a grant that no call waits for, unless it repeats an earlier reply. */
  releaseStray(connection: Connection, key: string, token: string): void {
    if (this.recentGrants.has(token)) return;
    for (const lock of this.locks.values()) if (lock.wireToken === token) return;
    connection.post({ op: "R", tag: this.identity.nextTag(), args: token, key });
    this.log("debug", `releasing a grant of ${quote(key)} that no call waits for`);
  }

  /** Leaves the ID and its locks to a copy of this process, which the refused hello revealed. */
  becomeNewClient(refused: Connection): void {
    const message = "a copy of this process uses the client's ID";
    this.log("warn", `${message}: taking a new ID, and leaving the held locks to the copy`);
    const old = [...this.router.connections].filter((c) => c !== refused && c.number !== 0);
    this.identity.replaceId();
    this.replay.forget();
    for (const connection of old) connection.close(new Error(message));
    for (const lock of this.locks.values()) lock.lose(LossReason.Copied);
  }

  holdsLocks(): boolean {
    return this.locks.size > 0;
  }

  recheck(key: string): void {
    for (const lock of this.locks.values()) if (lock.key === key) lock.lease.renewSoon();
  }

  beforeExit(): void {
    for (const lock of this.locks.values()) if (lock.live) lock.tell();
    this.#releaseOutsideBlocks();
  }

  atExit(): void {
    const { identity, router } = this;
    // Cancel first, so that the released keys do not pass to this client's own waiters.
    for (const connection of router.connections) {
      for (const { request } of connection.pending.values()) {
        const { op, tag, key } = request;
        if (op === "A") connection.post({ op: "C", tag: identity.nextTag(), args: `${tag}`, key });
      }
    }
    // There is no time for a retry, so each release goes out on every usable connection.
    for (const lock of this.locks.values()) {
      // A write or a child process that the block has started can outlive this process.
      if (lock.inBlock) continue;
      const release = lock.newRelease();
      for (const connection of router.usable) connection.post(release.request(identity.nextTag()));
    }
    this.state = "closed";
    this.router.close();
  }

  close(): Promise<void> {
    if (this.state === "open") this.#closed = this.#close();
    // An abort listener of a lock may call close again before that assignment.
    return this.#closed ?? Promise.resolve().then(() => this.#closed);
  }

  async #close(): Promise<void> {
    const deadline = this.clock.now() + RELEASE_TIMEOUT;
    const sleeper = new Sleeper(this.clock);
    this.state = "closing";
    this.ref();
    this.router.wakeAll();
    for (const lock of this.locks.values()) if (lock.live) lock.tell(new ClientClosedError());
    // In this pause the holders react, and a caller that has just got its lock enters its block.
    if (this.locks.size > 0) await sleeper.sleep(this.clock.now());
    this.#releaseOutsideBlocks();
    this.#onIdle = sleeper.wake;
    if (this.#tasks > 0) await sleeper.sleep(deadline);
    this.#stop();
  }

  #releaseOutsideBlocks(): void {
    for (const lock of this.locks.values()) if (!lock.inBlock) void lock.discard();
  }

  #stop(): void {
    const left = this.locks.values();
    if (left.length > 0) {
      const keys = left.map((lock) => quote(lock.key)).join(", ");
      this.log("warn", `closed while work still runs under ${keys}: left to expire, not released`);
    }
    for (const lock of left) lock.detach();
    this.state = "closed";
    this.router.close();
    this.#stopRuntime();
  }
}
