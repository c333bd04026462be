import { Clock } from "../core/clock.js";
import { SleepAwareTime } from "./time.js";
import { clearImmediate, clearTimeout, MAX_DELAY, setImmediate, setTimeout } from "./timers.js";

/** Node's timers stop while the machine sleeps. This limits how late a holder hears of it. */
const LOOK_INTERVAL = 1000;

/** Runs all timers of a client on one Node timer, which does not keep the process running. */
export class NodeClock extends Clock {
  /** Reports whether the clock must notice a sleep even if nobody reads it. */
  watchful = () => false;
  /** Runs as soon as timers are due. They fire later, after the sockets have been read. */
  beforeTimers = () => {};

  readonly #time = new SleepAwareTime(() => this.#rearm());
  #timeout: NodeJS.Timeout | undefined;
  #immediate: NodeJS.Immediate | undefined;
  /** When the Node timer fires. That may be too early, because clear does not move it. */
  #armedFor = Infinity;
  /** Whether the Node timer fires within LOOK_INTERVAL. */
  #watching = false;
  #expiring = false;
  #stopped = false;

  now(): number {
    return this.#time.now();
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timeout);
    clearImmediate(this.#immediate);
  }

  protected wakeAt(due: number): void {
    if (this.#stopped || this.#expiring) return;
    const look = !this.#watching && this.watchful();
    if (due >= this.#armedFor && !look) return;
    const now = this.now();
    this.#watching = this.watchful();
    this.#armedFor = Math.min(this.nextDue, now + (this.#watching ? LOOK_INTERVAL : MAX_DELAY));
    clearTimeout(this.#timeout);
    const delay = Math.max(1, Math.min(MAX_DELAY, Math.ceil(this.#armedFor - now)));
    this.#timeout = setTimeout(() => this.#expire(), delay).unref();
  }

  #rearm(): void {
    this.#armedFor = Infinity;
    this.wakeAt(this.nextDue);
  }

  // After a blocked event loop, Node runs timers before it reads sockets. The immediate lets the
  // waiting replies in first, so that a healthy server does not look silent.
  #expire(): void {
    this.#expiring = true;
    const now = this.now();
    this.beforeTimers();
    this.#immediate = setImmediate(() => {
      while (this.nextDue <= now) this.fireNext();
      this.#expiring = this.#watching = false;
      // A Node timer would cost another turn. With turns of 4 s, the pings would then be so far
      // apart that the server closes the connection.
      if (!this.#stopped && this.nextDue <= this.now()) this.#expire();
      else this.#rearm();
    });
  }
}
