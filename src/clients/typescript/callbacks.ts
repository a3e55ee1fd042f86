/** Tracks a client's running callbacks, so that closing the client does not release a lock under one. */
import type { ClientHost } from "./host.ts";
import type { ClientOwner } from "./owners.ts";

export class Callbacks {
  /** How many callbacks of each owner are running. Nested callbacks share their owner. */
  readonly #running = new Map<ClientOwner, number>();
  readonly #listeners = new Set<() => void>();

  get areRunning(): boolean {
    return this.#running.size > 0;
  }

  begin(owner: ClientOwner): void {
    this.#running.set(owner, (this.#running.get(owner) ?? 0) + 1);
  }

  end(owner: ClientOwner): void {
    const left = (this.#running.get(owner) ?? 1) - 1;
    if (left > 0) this.#running.set(owner, left);
    else this.#running.delete(owner);
    for (const listener of this.#listeners) listener();
  }

  /** Resolves when no callback runs except those of `own`, or after `timeoutMs`. */
  finished(own: ClientOwner | undefined, timeoutMs: number, host: ClientHost): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        cancelTimer();
        this.#listeners.delete(check);
        resolve();
      };
      const check = (): void => {
        if ([...this.#running.keys()].every((owner) => owner === own)) finish();
      };
      const cancelTimer = host.after(timeoutMs, finish);
      this.#listeners.add(check);
      check();
    });
  }
}
