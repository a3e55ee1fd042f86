/**
 * Slab allocator that carves small byte arrays out of large ones. A log has hundreds of thousands of small
 * arrays, and each would otherwise be a separate off-heap allocation.
 */

/**
 * Allocations larger than a quarter of a slab get their own array, because any live slice keeps its whole
 * slab alive.
 */
const slabBytes = 16 * 1024;

export class Slab {
  #bytes = new Uint8Array(0);
  #used = 0;

  /** Allocates a zero-filled array. */
  take(length: number): Uint8Array {
    if (length > slabBytes / 4) return new Uint8Array(length);
    if (this.#used + length > this.#bytes.length) {
      this.#bytes = new Uint8Array(slabBytes);
      this.#used = 0;
    }
    const start = this.#used;
    this.#used += length;
    return this.#bytes.subarray(start, this.#used);
  }

  copyOf(bytes: Uint8Array): Uint8Array {
    const copy = this.take(bytes.length);
    copy.set(bytes);
    return copy;
  }
}
