// Learns how long a request can stay open before a proxy cuts it.

import { now } from "../clock.js";

const SHORTEST_MS = 250;
/** The time in which the limit doubles after the first cut, which may only have been a lost node. */
const FIRST_DOUBLING_MS = 15_000;
const LONGEST_DOUBLING_MS = 600_000;

export class WaitLimit {
  #limitMs = Infinity;
  #cutAtMs = -Infinity;
  #doublingMs = 0;

  /** Returns the wait to ask for, in whole milliseconds. */
  shorten(waitMs: number): number {
    if (this.#limitMs === Infinity) return waitMs;
    return Math.floor(Math.min(waitMs, this.#limitMs * 2 ** ((now() - this.#cutAtMs) / this.#doublingMs)));
  }

  /** Records that a request, which was sent at `startedMs`, has just been cut. */
  cut(startedMs: number): void {
    const limitMs = Math.max((now() - startedMs) / 2, SHORTEST_MS);
    if (startedMs < this.#cutAtMs) {
      // Requests that were open together are one observation: a proxy allows at least the longest of them.
      this.#limitMs = Math.max(this.#limitMs, limitMs);
      return;
    }
    const isRepeated = now() - this.#cutAtMs < 4 * this.#doublingMs;
    this.#doublingMs = isRepeated ? Math.min(4 * this.#doublingMs, LONGEST_DOUBLING_MS) : FIRST_DOUBLING_MS;
    this.#limitMs = limitMs;
    this.#cutAtMs = now();
  }
}
