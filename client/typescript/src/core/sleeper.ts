import { unwatch, watch } from "./abort.js";
import { type Clock, Timer } from "./clock.js";

/** Suspends one async function until an instant, an abort or a call of wake. */
export class Sleeper {
  #resume: (() => void) | undefined;

  /** Ends the current sleep, if any. The function must then find out why it was woken. */
  readonly wake = (): void => {
    this.clock.clear(this.#timer);
    if (this.signal) unwatch(this.signal, this.wake);
    this.#resume?.();
    this.#resume = undefined;
  };

  readonly #timer = new Timer(this.wake);

  constructor(
    protected readonly clock: Clock,
    protected readonly signal?: AbortSignal,
  ) {}

  sleep(until: number): Promise<void> {
    if (this.signal?.aborted) return Promise.resolve();
    if (this.signal) watch(this.signal, this.wake);
    this.clock.set(this.#timer, until);
    return new Promise((resolve) => {
      this.#resume = resolve;
    });
  }

  /** Waits until a task settles, but for at most the given time. It ignores the task's outcome. */
  waitFor(task: Promise<unknown>, time: number): Promise<void> {
    task.then(this.wake, this.wake);
    return this.sleep(this.clock.now() + time);
  }
}
