/** Keeps each node under a CPU quota, as a container's limit does. */
import { Quota } from "../../bench/testbed/quota.ts";
import type { Member } from "../members.ts";
import type { Undo } from "../network.ts";
import { type Workspace, within } from "./workspace.ts";

/** Without its weight, the other processes would leave a node far less than its quota. */
interface Allotment {
  readonly millicores: number;
  readonly weight: number;
}

/** What the Helm chart requests. Three such quotas exceed two cores, so a higher weight would starve the clients. */
const usual: Allotment = { millicores: 1_000, weight: 2 };
/** Leaves the leader little to spare. The weight must exceed that of the overload's clients. */
const throttled: Allotment = { millicores: 400, weight: 16 };

export class NodeQuotas {
  readonly #workspace: Workspace;
  readonly #quotas: Quota[] = [];
  #allotment = usual;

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
    this.#workspace.every(100, () => {
      const { millicores, weight } = this.#allotment;
      const wanted = `${node.pid} ${millicores}`;
      // Each write refills the quota.
      if (wanted === applied || node.pid === undefined || !node.isRunning) return;
      quota.setWeight(weight);
      quota.apply(node.pid, millicores);
      applied = wanted;
    });
  }

  throttle(): Undo {
    this.#allotment = throttled;
    return () => (this.#allotment = usual);
  }
}
