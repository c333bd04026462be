import { AsyncResource } from "node:async_hooks";
import { LockTimeoutError } from "../errors.js";
import type { Settings } from "../input/settings.js";
import { withJson } from "../json.js";
import { messageOf } from "../text.js";
import type { LockEvent, LockEventKind } from "../types.js";
import type { Clock } from "./clock.js";

/** Passes the events of one acquire and its lock to the hook. */
export class Reporter {
  #token: bigint | null = null;
  #grantedAt = 0;
  /** The async context of the caller, in which a tracer finds the caller's span. */
  readonly #caller = new AsyncResource("caddylock");

  constructor(
    private readonly settings: Settings,
    private readonly clock: Clock,
    private readonly key: string,
    /** When the acquire began. */
    readonly began = clock.now(),
  ) {}

  granted(token: bigint): void {
    this.#token = token;
    this.#grantedAt = this.clock.now();
    this.emit("acquire", this.began);
  }

  notGranted(error: unknown, ifAvailable: boolean): void {
    this.emit("acquire", this.began, error, ifAvailable && error instanceof LockTimeoutError);
  }

  ended(loss: Error | undefined): void {
    this.emit("hold", this.#grantedAt, loss);
  }

  /** Reports a step that ends now. The hook runs in a microtask, so it cannot disturb the step. */
  emit(kind: LockEventKind, began: number, error?: unknown, skipped = false): void {
    const { hook, log } = this.settings;
    const duration = this.clock.now() - began;
    const start = Date.now() - duration;
    const event: LockEvent = { kind, key: this.key, token: this.#token, start, duration, error };
    if (skipped) Object.assign(event, { skipped });
    Promise.resolve()
      .then(() => this.#caller.runInAsyncScope(() => hook?.(withJson(event))))
      .catch((failure) => log("warn", `the hook failed: ${messageOf(failure)}`));
  }

  /** Reports a step when its task settles. */
  async measure(kind: LockEventKind, task: Promise<void>): Promise<void> {
    const began = this.clock.now();
    try {
      await task;
    } catch (error) {
      this.emit(kind, began, error);
      throw error;
    }
    this.emit(kind, began);
  }
}
