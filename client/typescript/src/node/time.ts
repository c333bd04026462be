import { performance } from "node:perf_hooks";
import { wallClock } from "./timers.js";

/** The two clocks may differ by this much without a jump, because the wall clock is coarse. */
const TOLERANCE = 50;
/** Limits the attempts to read both clocks without an interruption. */
const MAX_READINGS = 5;

/**
 * The monotonic clock plus every forward jump of the wall clock. The monotonic clock stops while
 * the machine sleeps, but leases do not, and Node has no clock that tells a sleep from a jump.
 */
export class SleepAwareTime {
  #jumps = 0;
  /** How far the wall clock was ahead of the monotonic clock after the last jump. */
  #lead: number;

  constructor(
    private readonly onJump: () => void,
    private readonly monotonic = () => performance.now(),
    private readonly wall = wallClock,
  ) {
    this.#lead = this.#measureLead();
  }

  now(): number {
    const time = this.monotonic();
    if (Math.abs(this.wall() - time - this.#lead) <= TOLERANCE) return time + this.#jumps;
    const before = this.#lead;
    this.#lead = this.#measureLead();
    if (this.#lead > before) {
      this.#jumps += this.#lead - before;
      this.onJump();
    }
    return this.monotonic() + this.#jumps;
  }

  /** A pause between the two readings, such as a garbage collection, would look like a jump. */
  #measureLead(): number {
    for (let readings = 1; ; readings++) {
      const time = this.monotonic();
      const lead = this.wall() - time;
      if (this.monotonic() - time < 1 || readings === MAX_READINGS) return lead;
    }
  }
}
