/** Counts the claims that the quotas leave out, so that a response can say how many it does not show. */
import type { ResourceRequest } from "../../core/locks/commands.ts";
import type { Position } from "./contract.ts";
import { familyOf } from "./families.ts";

/** A line of the journal. A multi-lock claim counts once for each of its names. */
export interface Omissions {
  readonly omitted: readonly (readonly [name: string, count: number])[];
  /** The families of the names that did not fit in `omitted`. An empty string stands for any name. */
  readonly families: readonly string[];
  readonly position: Position;
  readonly fromWallMs: number;
  readonly toWallMs: number;
}

const namesMax = 200;
const familiesMax = 50;
/** Orders the line after all claims of its revision. */
const lastOrdinal = 2 ** 31;

export class OmissionCounter {
  readonly #counts = new Map<string, number>();
  readonly #families = new Set<string>();
  #fromWallMs = Infinity;
  #toWallMs = 0;

  add(resources: readonly ResourceRequest[], fromWallMs: number, toWallMs: number): void {
    this.#fromWallMs = Math.min(this.#fromWallMs, fromWallMs);
    this.#toWallMs = Math.max(this.#toWallMs, toWallMs);
    for (const { name } of resources) {
      const count = this.#counts.get(name) ?? 0;
      if (count > 0 || this.#counts.size < namesMax) this.#counts.set(name, count + 1);
      else this.#families.add(this.#families.size < familiesMax ? familyOf(name) : "");
    }
  }

  /** Returns the counts as of `revision`, or undefined if nothing was omitted. */
  lineAt(revision: number): Omissions | undefined {
    if (this.#counts.size === 0) return undefined;
    return {
      omitted: [...this.#counts],
      families: [...this.#families],
      position: [revision, lastOrdinal],
      fromWallMs: this.#fromWallMs,
      toWallMs: this.#toWallMs,
    };
  }
}
