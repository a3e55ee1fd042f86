/**
 * The event loop delay as a Prometheus summary. Quantiles are computed over windows of at least 30 seconds.
 * Each window's values are still reported during the next window. Scrapes do not reset the values, because a
 * frequent scraper would then hide stalls from an infrequent one.
 */
import { createHistogram, performance } from "node:perf_hooks";
import type { MetricSample } from "./distribution.ts";

/** A typical Prometheus scrape interval. */
const windowMs = 30_000;
const quantiles = ["0.5", "0.99", "1"];

export class EventLoopDelay {
  /** The delays of the current window, in microseconds. */
  readonly #window = createHistogram();
  #windowSinceMs = performance.now();
  /** The quantiles of the previous window, in microseconds. */
  #previous: readonly number[] = [];
  #count = 0;
  #sumMs = 0;

  observe(delayMs: number): void {
    this.#window.record(Math.max(1, Math.round(delayMs * 1_000)));
    this.#count++;
    this.#sumMs += Math.max(0, delayMs);
  }

  samples(name: string): readonly MetricSample[] {
    const current = [this.#window.percentile(50), this.#window.percentile(99), this.#window.max];
    const samples = quantiles.map((quantile, i) => {
      const value = Math.max(current[i] ?? 0, this.#previous[i] ?? 0) / 1e6;
      return { metricName: name, labels: { quantile }, value };
    });
    if (performance.now() - this.#windowSinceMs >= windowMs) {
      this.#previous = current;
      this.#windowSinceMs = performance.now();
      this.#window.reset();
    }
    return [
      ...samples,
      { metricName: `${name}_sum`, labels: {}, value: this.#sumMs / 1_000 },
      { metricName: `${name}_count`, labels: {}, value: this.#count },
    ];
  }
}
