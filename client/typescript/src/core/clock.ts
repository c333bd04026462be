/** A reusable timer. Its other fields belong to the Clock. */
export class Timer {
  due = Infinity;
  index = -1;

  constructor(readonly fire: () => void) {}
}

/** A clock that never goes back. It has a heap of timers, so a call needs no Node timer. */
export abstract class Clock {
  readonly #heap: Timer[] = [];

  abstract now(): number;

  /** Tells the subclass that it must call fireNext at the given instant. */
  protected abstract wakeAt(due: number): void;

  /** Schedules or moves a timer. Infinity clears it. */
  set(timer: Timer, due: number): void {
    this.clear(timer);
    if (due === Infinity) return;
    timer.due = due;
    this.#place(timer, this.#heap.length);
    this.wakeAt(due);
  }

  clear(timer: Timer): void {
    if (timer.index < 0) return;
    const last = this.#heap.pop();
    if (last && last !== timer) this.#place(last, timer.index);
    timer.index = -1;
    timer.due = Infinity;
  }

  /** When the first timer is due, or Infinity. */
  get nextDue(): number {
    return this.#heap[0]?.due ?? Infinity;
  }

  protected fireNext(): void {
    const timer = this.#heap[0];
    if (!timer) return;
    this.clear(timer);
    timer.fire();
  }

  /** Puts a timer into a free slot, and moves it up or down to restore the heap's order. */
  #place(timer: Timer, slot: number): void {
    timer.index = slot;
    this.#heap[slot] = timer;
    while (timer.index > 0) {
      const parent = this.#heap[(timer.index - 1) >> 1];
      if (!parent || parent.due <= timer.due) break;
      this.#swap(timer, parent);
    }
    for (;;) {
      const left = this.#heap[2 * timer.index + 1];
      const right = this.#heap[2 * timer.index + 2];
      const child = left && right && right.due < left.due ? right : left;
      if (!child || child.due >= timer.due) break;
      this.#swap(timer, child);
    }
  }

  #swap(a: Timer, b: Timer): void {
    const slot = a.index;
    a.index = b.index;
    b.index = slot;
    this.#heap[a.index] = a;
    this.#heap[b.index] = b;
  }
}

/** Returns a random time within 20% of the given one, so that clients do not act in step. */
export function jitter(time: number): number {
  return time * (0.8 + 0.4 * Math.random());
}
