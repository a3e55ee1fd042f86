/** Counts the claims that sampling leaves out, so that a response can say how many it does not show. */
import { isUnsuccessful } from "../../base/job-outcomes.ts";
import type { ResourceRequest } from "../../core/locks/commands.ts";
import type { ClaimRecord, NameSet, Position } from "./contract.ts";
import { familyOf } from "./families.ts";

/** A line of the journal. A multi-lock claim counts once for each of its names. */
export interface Omissions {
  readonly omitted: readonly (readonly [name: string, count: number])[];
  /** The families of the names that did not fit in `omitted`. An empty string stands for any name. */
  readonly families: readonly string[];
  readonly position: Position;
  readonly fromWallMs: number;
  readonly toWallMs: number;
  /** The revision of the first claim, and the consumer. Release 0.4.0 writes neither. */
  readonly firstRevision?: number;
  readonly names?: NameSet;
  /** Set if the work under any of the claims was unsuccessful. Release 0.4.0 omits no such claim. */
  readonly hasFailures?: true;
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
  #hasFailures = false;
  readonly #firstRevision: number;
  readonly #names: NameSet;

  constructor(firstRevision: number, names: NameSet) {
    this.#firstRevision = firstRevision;
    this.#names = names;
  }

  add(resources: readonly ResourceRequest[], { requestedWallMs, endedWallMs, outcome }: ClaimRecord): void {
    this.#fromWallMs = Math.min(this.#fromWallMs, requestedWallMs);
    this.#toWallMs = Math.max(this.#toWallMs, endedWallMs);
    this.#hasFailures ||= isUnsuccessful(outcome);
    for (const { name } of resources) {
      const count = this.#counts.get(name) ?? 0;
      if (count > 0 || this.#counts.size < namesMax) this.#counts.set(name, count + 1);
      else this.#families.add(this.#families.size < familiesMax ? familyOf(name) : "");
    }
  }

  lineAt(revision: number): Omissions {
    return {
      omitted: [...this.#counts],
      families: [...this.#families],
      position: [revision, lastOrdinal],
      fromWallMs: this.#fromWallMs,
      toWallMs: this.#toWallMs,
      firstRevision: this.#firstRevision,
      names: this.#names,
      ...(this.#hasFailures && { hasFailures: true }),
    };
  }
}
