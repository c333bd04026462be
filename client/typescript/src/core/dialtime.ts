import type { Context } from "./context.js";
import type { Transport } from "./runtime.js";

/** The dial timeout has this many slices. */
const SLICES = 10;
// A lookup takes 5 seconds if the first name server is silent, which is the whole default timeout.
// So a lookup that is still running after 1 second earns the dial 3 more.
const SLOW_LOOKUP_SLICES = 2;
const GRACE_SLICES = 6;

/**
 * Counts the time of one dial in slices. A dial needs several turns of the event loop. A turn that
 * the program blocks costs only one slice, however long it takes.
 */
export class DialTime {
  sliceEnd: number;
  /**
   * Whether the dial was waiting for the server's answer at half of its time. That leaves out a
   * refused or lost dial, a slow lookup and a blocked program.
   */
  unanswered = false;

  readonly #slice: number;
  #used = 0;
  #allowed = SLICES;
  #lookingUp = false;

  constructor(private readonly context: Context) {
    this.#slice = context.settings.dialTimeout / SLICES;
    this.sliceEnd = context.clock.now() + this.#slice;
  }

  /** Counts the slice that is over, and begins the next. */
  endSlice({ lookingUp = false, accepted = false }: Transport): void {
    const { clock, settings } = this.context;
    this.#used++;
    this.#lookingUp = lookingUp;
    if (this.#used === SLICES / 2) this.unanswered = accepted;
    // A slight delay shortens the next slice, so that an idle program gives up on time.
    this.sliceEnd = Math.max(this.sliceEnd + this.#slice, clock.now() + this.#slice / 2);
    const slowLookup = lookingUp && this.#used === SLOW_LOOKUP_SLICES;
    if (slowLookup && !settings.dialTimeoutSet) this.#allowed += GRACE_SLICES;
  }

  /** Whether the dial has failed. */
  get over(): boolean {
    return this.#used >= this.#allowed;
  }

  /** Whether the timeout has just passed, and the dial goes on for a slow lookup. */
  get entersGrace(): boolean {
    return this.#used === SLICES && !this.over;
  }

  /** Says what has taken too long. */
  error(): Error {
    if (this.#lookingUp) return new Error("timed out looking up the host's name");
    const time = this.context.settings.dialTimeout * (this.#used / SLICES);
    return new Error(`no connection within ${time} ms`);
  }
}
