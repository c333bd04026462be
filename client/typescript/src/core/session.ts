import { LockRefusedError } from "../errors.js";
import { secondsHint, type TimeOption } from "../input/seconds.js";
import type { Settings } from "../input/settings.js";
import { misreadHint } from "../input/values.js";
import { REFUSALS, TOKEN_WITHHELD } from "../refusals.js";
import type { Pool } from "./connection.js";
import { Context } from "./context.js";
import { Replay } from "./replay.js";
import { Router } from "./router.js";
import type { Runtime } from "./runtime.js";
import { Sleeper } from "./sleeper.js";

/** How long a failed acquire waits for its cleanup, which then continues in the background. */
const CLEANUP_TIMEOUT = 1000;

/** A context with the routes to the servers, and with a count of the work that uses them. */
export class Session extends Context {
  state: "open" | "closing" | "closed" = "open";
  readonly router: Router;
  readonly replay = new Replay(this);
  /** Each kind of request goes round the connections by itself. */
  readonly turns = { A: 0, R: 0, K: 0, C: 0, Q: 0, W: 0, B: 0 };

  /** The topics of the warnings that are given only once. */
  readonly #warned = new Set<string>();
  /** Counts the reasons to keep the process running. */
  #refs = 0;
  /** Counts the calls, cleanups and blocks that close waits for. */
  #tasks = 0;
  #onIdle: (() => void) | undefined;
  readonly #pauses = new Set<Sleeper>();

  constructor(settings: Settings, runtime: Runtime, pool: Pool) {
    super(settings, runtime);
    this.router = new Router(this, pool, (active) => this.replay.startIfNeeded(active));
  }

  /** Returns the error for a refused request. */
  refused(key: string, code: string, detail = REFUSALS.get(code)): LockRefusedError {
    const withheld = code === "denied" && this.settings.tokenWithheld;
    return new LockRefusedError(key, code, withheld ? detail + TOKEN_WITHHELD : detail);
  }

  warnOnce(topic: string, message: string): void {
    if (!this.#warned.has(topic)) this.log("warn", message);
    this.#warned.add(topic);
  }

  warnIfSeconds(option: TimeOption, time: number): void {
    const hint = secondsHint(option, time);
    if (hint) this.warnOnce(option, hint);
  }

  /** Warns once of a key that was decoded wrongly. Even a client without a logger shows that. */
  warnIfMisread(key: string): void {
    const hint = misreadHint(key);
    if (!hint || this.#warned.has("misread")) return;
    this.#warned.add("misread");
    this.settings.alert(hint);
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

  /** Reports whether a task is running, and calls onIdle whenever the last one ends. */
  watchTasks(onIdle: () => void): boolean {
    this.#onIdle = onIdle;
    return this.#tasks > 0;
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

  /** Waits, and keeps the process running meanwhile. An abort or endPauses cuts that short. */
  async pause(time: number, signal: AbortSignal): Promise<void> {
    if (this.state === "closed") return;
    const sleeper = new Sleeper(this.clock, signal);
    this.#pauses.add(sleeper);
    this.ref();
    await sleeper.sleep(this.clock.now() + time);
    this.unref();
    this.#pauses.delete(sleeper);
  }

  /** Ends all pauses, because the clock of a closed client wakes no one. */
  endPauses(): void {
    for (const sleeper of this.#pauses) sleeper.wake();
  }

  waitBriefly(cleanup: Promise<void>): Promise<void> {
    return new Sleeper(this.clock).waitFor(cleanup, CLEANUP_TIMEOUT);
  }
}
