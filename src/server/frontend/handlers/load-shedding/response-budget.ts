/**
 * Limits the size of a response. Clients control the strings in a response, and serializing hundreds of
 * megabytes would starve the leader's other clients. All claims in a response share one character budget.
 * Once the budget is exhausted, lists are truncated, and any claim that must still be included is rendered
 * without its metadata, the only large field.
 */
import type { Metadata } from "../../../../core/locks/commands.ts";

const budgetCharacters = 800_000;
/** Approximate serialized length of a claim or session, excluding its label and metadata. */
const overheadCharacters = 200;
/**
 * A label and metadata up to this total length are charged by raw length, without serializing them. This
 * ignores JSON escaping, which can make a string up to six times longer.
 */
const shortCharacters = 100;

/** Maximum number of `waitsFor` entries in one response. */
const waitsMax = 24;

export class ResponseBudget {
  /** Returns true if the caller may read this resource name. By default no name is readable. */
  readonly mayRead: (name: string) => boolean;
  #left = budgetCharacters;
  #waitsLeft = waitsMax;
  #isUsedUp = false;

  constructor(mayRead: (name: string) => boolean = () => false) {
    this.mayRead = mayRead;
  }

  /** Reserves one `waitsFor` entry. Returns false if the limit has been reached. */
  takeWait(): boolean {
    return this.#waitsLeft-- > 0;
  }

  /** True once a claim or session has exceeded the budget. */
  get isUsedUp(): boolean {
    return this.#isUsedUp;
  }

  /**
   * Charges one claim or session to the budget. Returns false if the item does not fit, in which case its
   * metadata must be omitted.
   */
  take(label: string, metadata: Metadata): boolean {
    let characters = label.length;
    for (const [name, value] of metadata) characters += name.length + value.length;
    if (characters > shortCharacters) characters = JSON.stringify([label, metadata]).length;
    characters += overheadCharacters;
    if (characters > this.#left) {
      this.#isUsedUp = true;
      return false;
    }
    this.#left -= characters;
    return true;
  }
}

/** Renders the leading items that fit in the budget. The first item is always included. */
export function renderWithinBudget<T, V>(
  items: readonly T[],
  render: (item: T, budget: ResponseBudget) => V,
  budget = new ResponseBudget(),
): readonly V[] {
  const rendered: V[] = [];
  for (const item of items) {
    const view = render(item, budget);
    if (budget.isUsedUp && rendered.length > 0) break;
    rendered.push(view);
  }
  return rendered;
}
