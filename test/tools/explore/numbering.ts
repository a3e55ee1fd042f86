/**
 * Interns values by string key and assigns each a small integer, so that a cluster state is a row of
 * integers.
 */
export class Numbering<T> {
  readonly #numbers = new Map<string, number>();
  readonly #all: T[] = [];

  get size(): number {
    return this.#all.length;
  }

  of(key: string, create: () => T): number {
    let number = this.#numbers.get(key);
    if (number === undefined) {
      number = this.#all.push(create()) - 1;
      this.#numbers.set(key, number);
    }
    return number;
  }

  at(number: number): T {
    return this.#all[number] as T;
  }
}
