/**
 * Limits the number of log lines per time window, so that a persistent failure does not flood the log. The
 * next line that is logged reports how many were suppressed.
 */
export class RateLimit {
  readonly #max: number;
  readonly #windowMs: number;
  #sinceMs = Number.NEGATIVE_INFINITY;
  #taken = 0;
  #leftOut = 0;

  constructor(max: number, windowMs: number) {
    this.#max = max;
    this.#windowMs = windowMs;
  }

  /**
   * Returns undefined if this line must be suppressed. Otherwise returns extra log fields: `leftOut` is the
   * number of lines suppressed since the last logged line.
   */
  take(nowMs: number): { readonly leftOut?: number } | undefined {
    if (nowMs - this.#sinceMs >= this.#windowMs) {
      this.#sinceMs = nowMs;
      this.#taken = 0;
    }
    if (this.#taken >= this.#max) {
      this.#leftOut++;
      return undefined;
    }
    this.#taken++;
    const leftOut = this.#leftOut;
    this.#leftOut = 0;
    return leftOut === 0 ? {} : { leftOut };
  }
}
