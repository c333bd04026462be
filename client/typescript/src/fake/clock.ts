import { Clock } from "../core/clock.js";
import { setImmediate } from "../node/timers.js";

/** A clock that moves only when a test advances it. */
export class VirtualClock extends Clock {
  #now = 0;
  #target = 0;

  now(): number {
    return this.#now;
  }

  /** Fires the timers in order, and lets the consequences of each run before the time moves on. */
  async advance(time: number): Promise<void> {
    this.#target += time;
    const target = this.#target;
    for (;;) {
      await new Promise((resolve) => setImmediate(resolve));
      this.#now = Math.max(this.#now, Math.min(this.nextDue, target));
      if (this.nextDue > target) return;
      this.fireNext();
    }
  }

  protected wakeAt(due: number): void {
    if (due > this.#now) return;
    setImmediate(() => {
      while (this.nextDue <= this.#now) this.fireNext();
    });
  }
}
