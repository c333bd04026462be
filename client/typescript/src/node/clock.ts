import { performance } from "node:perf_hooks";
import { Clock } from "../core/clock.js";
import { clearImmediate, clearTimeout, MAX_DELAY, setImmediate, setTimeout } from "./timers.js";

/** Runs all timers of a client on one Node timer, which does not keep the process running. */
export class NodeClock extends Clock {
  #timeout: NodeJS.Timeout | undefined;
  #immediate: NodeJS.Immediate | undefined;
  /** When the Node timer fires. That may be too early, because clear does not move it. */
  #armedFor = Infinity;
  #stopped = false;

  now(): number {
    return performance.now();
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timeout);
    clearImmediate(this.#immediate);
  }

  protected wakeAt(due: number): void {
    if (due >= this.#armedFor || this.#stopped) return;
    this.#armedFor = due;
    clearTimeout(this.#timeout);
    const delay = Math.min(MAX_DELAY, Math.max(1, Math.ceil(due - this.now())));
    this.#timeout = setTimeout(() => this.#expire(), delay).unref();
  }

  // After a blocked event loop, Node runs timers before it reads sockets. The immediate lets the
  // waiting replies in first, so that a healthy server does not look silent.
  #expire(): void {
    const now = this.now();
    this.#armedFor = -Infinity;
    this.#immediate = setImmediate(() => {
      while (this.nextDue <= now) this.fireNext();
      this.#armedFor = Infinity;
      this.wakeAt(this.nextDue);
    });
  }
}
