/** Keeps each node under a CPU quota, as a container's limit does. */
import { Quota } from "../../bench/survival/quota.ts";
import type { Member } from "../members.ts";
import type { Undo } from "../network.ts";
import { type Workspace, within } from "./workspace.ts";

/** What the Helm chart requests, and a quota that leaves the leader little to spare. */
const millicores = { usual: 1_000, throttled: 400 };
/**
 * A node's share of the saturated machine. With less than the usual weight, the applications would leave it far less
 * than its quota. With the higher weight all the time, the nodes would starve the applications instead.
 */
const weights = { usual: 2, recovering: 8 };

export function canSetQuotas(): boolean {
  try {
    const quota = new Quota();
    try {
      quota.lift();
    } finally {
      quota.maybeRemove();
    }
    return true;
  } catch {
    return false;
  }
}

export class NodeQuotas {
  readonly #workspace: Workspace;
  readonly #quotas: Quota[] = [];
  #millicores = millicores.usual;
  #recoveryEndMs = 0;

  /** Create this before the members, because a cgroup can be removed only after its processes have exited. */
  constructor(workspace: Workspace) {
    this.#workspace = workspace;
    workspace.defer(() =>
      Promise.all(this.#quotas.map((quota) => within(10_000, () => quota.maybeRemove()))),
    );
  }

  /** Also covers the member's later processes. */
  add({ node }: Member): void {
    const quota = new Quota();
    this.#quotas.push(quota);
    let applied = "";
    let weight = 0;
    this.#workspace.every(100, () => {
      const wantedWeight = performance.now() < this.#recoveryEndMs ? weights.recovering : weights.usual;
      if (wantedWeight !== weight) quota.setWeight(wantedWeight);
      weight = wantedWeight;
      const wanted = `${node.pid} ${this.#millicores}`;
      // Each write refills the quota.
      if (wanted === applied || node.pid === undefined || !node.isRunning) return;
      quota.apply(node.pid, this.#millicores);
      applied = wanted;
    });
  }

  /** Gives the nodes more of their quota while all hosts are busy at once, as they are after an outage. */
  prioritize(durationMs: number): void {
    this.#recoveryEndMs = performance.now() + durationMs;
  }

  throttle(): Undo {
    this.#millicores = millicores.throttled;
    return () => (this.#millicores = millicores.usual);
  }
}
