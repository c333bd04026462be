import { withNewRandomPart } from "../input/name.js";
import { type Clock, Timer } from "./clock.js";

/** How long a hello waits for the answer to the previous one. */
const HELLO_TURN = 100;
/** The tags of acquires lie above all others, and below 2^53, where numbers stop being exact. */
const FIRST_ACQUIRE_TAG = 1e15;
const ACQUIRE_TAGS = 7e15;
const TAGS_PER_MILLISECOND = 10_000;

/** A connection that is ready for its hello. */
export interface Greeter {
  sendHello(id: string, number: number): void;
}

/**
 * The client's ID, and the numbers that it uses under that ID. They keep the client apart from its
 * copies, which are the processes that were restored from the same snapshot.
 */
export class Identity {
  /** Whether the client has lost a connection under this ID. Only then can it be a copy. */
  #disconnected = false;
  readonly #created: number;
  #lastTag = 0;
  #lastAcquireTag = 0;
  #lastNumber = 0;
  /** The connection whose hello is on its way, and those that wait for their turn. */
  #greeting: Greeter | undefined;
  readonly #waiting = new Set<Greeter>();
  readonly #timer = new Timer(() => this.#nextHello());

  constructor(
    public id: string,
    private readonly clock: Clock,
  ) {
    this.#created = clock.now();
  }

  nextTag(): number {
    return ++this.#lastTag;
  }

  /** Takes the tag from the clock. With a counter, a copy's acquire would count as a resend. */
  nextAcquireTag(): number {
    const ticks = Math.floor((this.clock.now() - this.#created) * TAGS_PER_MILLISECOND);
    const fromClock = FIRST_ACQUIRE_TAG + (ticks % ACQUIRE_TAGS);
    this.#lastAcquireTag = Math.max(this.#lastAcquireTag + 1, fromClock);
    return this.#lastAcquireTag;
  }

  /** Sends hellos one at a time. Otherwise a copy's refused hello would seldom be its latest. */
  queueHello(greeter: Greeter): void {
    this.#waiting.add(greeter);
    if (!this.#greeting) this.#nextHello();
  }

  /** Ends the turn of a connection that got its answer or was closed. */
  endHello(greeter: Greeter): void {
    this.#waiting.delete(greeter);
    if (this.#greeting === greeter) this.#nextHello();
  }

  /** Records the end of a connection that a server had accepted under an ID. */
  disconnected(id: string): void {
    this.#disconnected ||= id === this.id;
  }

  /** Reports whether client-in-use for this number shows that another process uses the ID. */
  provesCopy(number: number): boolean {
    return this.#disconnected && number === this.#lastNumber;
  }

  /** Takes a new ID. The numbers go on, so that an X for an old connection hits no new one. */
  replaceId(): void {
    this.id = withNewRandomPart(this.id);
    this.#disconnected = false;
  }

  #nextHello(): void {
    const [next] = this.#waiting;
    this.#greeting = next;
    this.clock.set(this.#timer, next ? this.clock.now() + HELLO_TURN : Infinity);
    if (!next) return;
    this.#waiting.delete(next);
    next.sendHello(this.id, ++this.#lastNumber);
  }
}
