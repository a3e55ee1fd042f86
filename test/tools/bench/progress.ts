/**
 * Prints the benchmark's progress to stderr: the current step, the number of steps and the time left. The
 * estimate is based on the full plan, which is known in advance.
 */

export interface Step {
  readonly title: string;
  /** The expected duration. */
  readonly seconds: number;
}

export class Progress {
  readonly #write: (line: string) => void;
  #left: Step[];
  readonly #count: number;

  constructor(plan: readonly Step[], write: (line: string) => void) {
    this.#left = [...plan];
    this.#count = plan.length;
    this.#write = write;
  }

  /** Advances to the next step of the plan and prints it. */
  begin(): void {
    const [step, ...rest] = this.#left;
    if (step === undefined) return;
    const seconds = this.#left.reduce((sum, { seconds }) => sum + seconds, 0);
    this.#left = rest;
    const number = this.#count - rest.length;
    this.#write(`bench ${number}/${this.#count} ${step.title} (about ${formatTimeLeft(seconds)} left)`);
  }

  note(text: string): void {
    this.#write(`      ${text}`);
  }
}

export function formatTimeLeft(seconds: number): string {
  return seconds < 90 ? `${Math.ceil(seconds)} s` : `${Math.round(seconds / 60)} min`;
}
