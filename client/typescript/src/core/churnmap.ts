const MIN_INSERTS_PER_COPY = 256;

/**
 * A map for entries that come and go quickly.
 *
 * V8 links each outgrown table of a Map to the next. Once one is in the old generation, the chain
 * keeps deleted entries alive until a full collection. An occasional copy breaks the chain.
 */
export class ChurnMap<K, V> {
  #map = new Map<K, V>();
  #inserts = 0;

  get size(): number {
    return this.#map.size;
  }

  get(key: K): V | undefined {
    return this.#map.get(key);
  }

  set(key: K, value: V): void {
    if (++this.#inserts > MIN_INSERTS_PER_COPY + 4 * this.#map.size) {
      this.#map = new Map(this.#map);
      this.#inserts = 0;
    }
    this.#map.set(key, value);
  }

  delete(key: K): void {
    this.#map.delete(key);
  }

  /** Returns a snapshot, in the order of insertion. */
  values(): V[] {
    return [...this.#map.values()];
  }
}
