import { ChurnMap } from "./churnmap.js";

/** Counts a client's locks by key, to notice when the client waits for itself. */
export class HeldKeys {
  /** The limit is the smallest since the client last held no lock on the key. */
  readonly #keys = new ChurnMap<string, { holders: number; limit: number }>();

  add(key: string, limit: number): void {
    const held = this.#keys.get(key) ?? { holders: 0, limit };
    held.holders++;
    held.limit = Math.min(held.limit, limit);
    this.#keys.set(key, held);
  }

  remove(key: string): void {
    const held = this.#keys.get(key);
    if (held && --held.holders === 0) this.#keys.delete(key);
  }

  /** Reports whether the client's own locks leave no room for an acquire with this limit. */
  excludes(key: string, limit: number): boolean {
    const held = this.#keys.get(key);
    return held !== undefined && held.holders >= Math.min(held.limit, limit);
  }
}
