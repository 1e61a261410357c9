// A seeded source of random choices.

import { createHash } from "node:crypto";

export class Random {
  /** @param {number} seed It is hashed, so that consecutive seeds give unrelated sequences. */
  constructor(seed) {
    this.state = createHash("sha256").update(String(seed)).digest().readInt32LE() || 1;
  }

  /** Returns a number in [0, 1), from a 32-bit xorshift generator. */
  fraction() {
    this.state ^= this.state << 13;
    this.state ^= this.state >>> 17;
    this.state ^= this.state << 5;
    return (this.state >>> 0) / 2 ** 32;
  }

  /** @type {(min: number, max: number) => number} Both bounds are inclusive. */
  integer(min, max) {
    return min + Math.floor(this.fraction() * (max - min + 1));
  }

  /** @param {number} probability */
  chance(probability) {
    return this.fraction() < probability;
  }

  /** @type {<T>(items: readonly T[]) => T} Returns `undefined` for an empty list. */
  pick(items) {
    return items[this.integer(0, items.length - 1)];
  }

  /** @type {<T>(min: number, max: number, create: (index: number) => T) => T[]} */
  list(min, max, create) {
    const items = [];
    for (let count = this.integer(min, max); items.length < count; ) items.push(create(items.length));
    return items;
  }

  /** @type {<T>(items: T[]) => T[]} */
  shuffle(items) {
    const shuffled = [];
    for (const item of items) shuffled.splice(this.integer(0, shuffled.length), 0, item);
    return shuffled;
  }
}
