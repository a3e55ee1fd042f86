/** Message queues and budgets, interned as integers. Each transition is computed once. */
import { Numbering } from "./numbering.ts";
import type { Budget, Cost } from "./scope.ts";

interface Queue {
  readonly list: readonly number[];
  readonly longer: Map<number, number>;
  readonly shorter: number[];
}

export class Queues {
  readonly #all = new Numbering<Queue>();
  readonly empty = this.#of([]);

  #of(list: readonly number[]): number {
    return this.#all.of(list.join(), () => ({ list, longer: new Map(), shorter: [] }));
  }

  listOf(queue: number): readonly number[] {
    return this.#all.at(queue).list;
  }

  with(queue: number, message: number): number {
    const { list, longer } = this.#all.at(queue);
    let next = longer.get(message);
    if (next === undefined) {
      next = this.#of([...list, message]);
      longer.set(message, next);
    }
    return next;
  }

  without(queue: number, position: number): number {
    const { list, shorter } = this.#all.at(queue);
    return (shorter[position] ??= this.#of(list.toSpliced(position, 1)));
  }
}

interface RemainingBudget {
  readonly left: Budget;
  readonly less: Partial<Record<Cost, number>>;
}

/** The remaining budgets, interned. */
export class RemainingBudgets {
  readonly #all = new Numbering<RemainingBudget>();

  of(left: Budget): number {
    return this.#all.of(JSON.stringify(left), () => ({ left, less: {} }));
  }

  leftIn(budgetId: number): Budget {
    return this.#all.at(budgetId).left;
  }

  /** Returns the budget that remains after `cost` is spent. */
  spend(budgetId: number, cost: Cost | undefined): number {
    if (cost === undefined) return budgetId;
    const { left, less } = this.#all.at(budgetId);
    return (less[cost] ??= this.of({ ...left, [cost]: left[cost] - 1 }));
  }
}
