/**
 * A cumulative histogram with cheap observations: no label hashing and no allocation. Prometheus samples are
 * built at scrape time.
 */

/** One line of the Prometheus text format: `name{labels} value`. */
export interface MetricSample {
  readonly metricName: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

export class Distribution {
  readonly #bounds: readonly number[];
  /** One non-cumulative count per bucket, followed by the overflow count and the sum of all values. */
  readonly #cells: Float64Array;

  /** `bounds` are the buckets' upper bounds, in ascending order. */
  constructor(bounds: readonly number[]) {
    this.#bounds = bounds;
    this.#cells = new Float64Array(bounds.length + 2);
  }

  observe(value: number): void {
    const bounds = this.#bounds;
    let cell = 0;
    while (cell < bounds.length && value > (bounds[cell] as number)) cell++;
    this.#cells[cell] = (this.#cells[cell] as number) + 1;
    const sum = bounds.length + 1;
    this.#cells[sum] = (this.#cells[sum] as number) + value;
  }

  get count(): number {
    return this.#cells.subarray(0, -1).reduce((sum, cell) => sum + cell, 0);
  }

  samples(name: string, labels: MetricSample["labels"] = {}): readonly MetricSample[] {
    let count = 0;
    const buckets = [...this.#bounds.map(String), "+Inf"].map((le, cell) => {
      count += this.#cells[cell] as number;
      return { metricName: `${name}_bucket`, labels: { ...labels, le }, value: count };
    });
    const sum = this.#cells[this.#bounds.length + 1] as number;
    return [
      ...buckets,
      { metricName: `${name}_sum`, labels, value: sum },
      { metricName: `${name}_count`, labels, value: count },
    ];
  }
}

/** One distribution per value of the `result` label. */
export class Distributions {
  readonly #bounds: readonly number[];
  readonly #parts = new Map<string, Distribution>();

  /**
   * The series for `defaultResult` is created up front at 0, because `rate()` misses the first increment of a
   * series that did not exist before.
   */
  constructor(bounds: readonly number[], defaultResult: string) {
    this.#bounds = bounds;
    this.#parts.set(defaultResult, new Distribution(bounds));
  }

  observe(result: string, value: number): void {
    let part = this.#parts.get(result);
    if (part === undefined) this.#parts.set(result, (part = new Distribution(this.#bounds)));
    part.observe(value);
  }

  counts(): readonly (readonly [result: string, count: number])[] {
    return [...this.#parts].map(([result, { count }]) => [result, count]);
  }

  samples(name: string): readonly MetricSample[] {
    return [...this.#parts].flatMap(([result, part]) => part.samples(name, { result }));
  }
}
