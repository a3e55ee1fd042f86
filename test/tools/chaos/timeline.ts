/**
 * A chronological log of a run: faults, member log lines and the controller's findings. For debugging only;
 * no check depends on it.
 */
export interface TimelineEvent {
  /** A timestamp on the shared clock. */
  readonly at: number;
  readonly who: string;
  readonly text: string;
}

export class Timeline {
  readonly #now: () => number;
  readonly events: TimelineEvent[] = [];

  constructor(now: () => number) {
    this.#now = now;
  }

  add(who: string, text: string): void {
    this.events.push({ at: this.#now(), who, text });
  }

  addLines(who: string, text: string): void {
    for (const line of text.split("\n")) if (line !== "") this.add(who, line);
  }
}
