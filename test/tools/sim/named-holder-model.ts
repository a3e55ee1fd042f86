/**
 * Tracks a named holder's resources, based on the responses to a pipeline's steps. All steps hold any
 * resource that one step acquires (Guarantees §9).
 */
import { type Holding, type Recorder, Violation } from "./recorder.ts";

export interface StepResource extends Holding {
  readonly name: string;
  readonly slots: readonly number[];
}

export interface StepHold {
  readonly claimId: string;
  readonly fence: number;
  readonly resources: readonly StepResource[];
  /** The hold's deadline on the step's clock. */
  readonly untilMs: number;
  /** True for permits that belong to this step rather than to the named holder. */
  readonly isOwn: boolean;
}

export class NamedHolderModel {
  readonly #name: string;
  readonly #recorder: Recorder;
  /** The fencing token of each held resource, according to the newest response that any step has received. */
  readonly #fences = new Map<string, { readonly fence: number; readonly revision: number }>();
  #overUpTo = 0;

  constructor(name: string, recorder: Recorder) {
    this.#name = name;
    this.#recorder = recorder;
  }

  /**
   * Responses up to this revision are out of date. A step has since observed a lost hold or an ended session.
   */
  get overUpTo(): number {
    return this.#overUpTo;
  }

  /**
   * Records that a step starts working under a hold. `others` are the holds that the other steps consider
   * valid.
   */
  begins(hold: StepHold, revision: number, others: readonly StepHold[]): void {
    for (const resource of hold.resources) {
      if (!hold.isOwn) this.#learn(resource.name, hold.fence, revision);
      for (const other of others) this.#checkDisjoint(hold, resource, other);
    }
  }

  #learn(resource: string, fence: number, revision: number): void {
    const before = this.#fences.get(resource);
    if (revision <= Math.max(this.#overUpTo, before?.revision ?? 0)) return;
    if (before !== undefined && before.fence !== fence)
      throw new Violation(
        "names-learn",
        `${this.#name} held ${resource} with fence ${before.fence}, and now with fence ${fence}`,
      );
    if (before !== undefined) this.#recorder.count("a step went on under the hold of another");
    this.#fences.set(resource, { fence, revision });
  }

  #checkDisjoint(hold: StepHold, { name, slots }: StepResource, other: StepHold): void {
    if (other.claimId === hold.claimId) {
      if (!hold.isOwn) return;
      throw new Violation("names-apart", `two steps of ${this.#name} hold ${name} through ${hold.claimId}`);
    }
    const taken = other.resources.flatMap((resource) => (resource.name === name ? resource.slots : []));
    if (slots.some((slot) => taken.includes(slot)))
      throw new Violation(
        "names-apart",
        `${hold.claimId} has slots ${slots} of ${name}, which overlap slots ${taken} of ${other.claimId}`,
      );
  }

  /** Records that a step learned of the loss of these resources as of `revision`. */
  lost(resources: readonly string[], revision: number): void {
    for (const resource of resources) this.#fences.delete(resource);
    this.#overUpTo = Math.max(this.#overUpTo, revision);
  }

  /**
   * Records that the named holder's session had ended by `revision`. A step either ended the session or
   * learned of its end.
   */
  ended(revision: number): void {
    this.lost([...this.#fences.keys()], revision);
  }
}
