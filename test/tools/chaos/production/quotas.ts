/** Keeps each node under a CPU quota, as a container's limit does. */
import { Quota } from "../../bench/testbed/quota.ts";
import type { Member } from "../members.ts";
import type { Undo } from "../network.ts";
import { type Workspace, within } from "./workspace.ts";

/** What the Helm chart requests, and a quota that leaves the leader little to spare. */
const millicores = { usual: 1_000, throttled: 400 };

export class NodeQuotas {
  readonly #workspace: Workspace;
  readonly #quotas: Quota[] = [];
  #millicores = millicores.usual;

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
    // Otherwise the applications would leave a node far less than its quota.
    quota.setWeight(2);
    this.#quotas.push(quota);
    let applied = "";
    this.#workspace.every(100, () => {
      const wanted = `${node.pid} ${this.#millicores}`;
      // Each write refills the quota.
      if (wanted === applied || node.pid === undefined || !node.isRunning) return;
      quota.apply(node.pid, this.#millicores);
      applied = wanted;
    });
  }

  throttle(): Undo {
    this.#millicores = millicores.throttled;
    return () => (this.#millicores = millicores.usual);
  }
}
