/**
 * Deletes the ephemeral nodes of sessions that have ended, and containers that have lost their last child.
 * Every bridge does this for all sessions, so it continues when a client's own bridge is gone.
 */
import type { LockView } from "../../api/types.ts";
import { errorMessageOf } from "../../base/error-message.ts";
import { sleep } from "../../clients/typescript/transport/index.ts";
import { expectView } from "../../clients/typescript/values/index.ts";
import type { BridgeContext } from "./context.ts";
import { leaseLockOf } from "./paths.ts";
import { closeSession, maybeDeleteContainer } from "./writes.ts";

const sessionsEveryMs = 250;
/** ZooKeeper's default. */
const containersEveryMs = 60_000;
/** The number of sessions that are checked concurrently. */
const batchSize = 100;

/** Runs until `signal` is aborted. */
export function startReaper(bridge: BridgeContext, signal: AbortSignal): void {
  const repeat = async (
    everyMs: number,
    reap: (bridge: BridgeContext) => Promise<unknown>,
  ): Promise<void> => {
    while (!signal.aborted) {
      try {
        await sleep(everyMs, signal);
        await reap(bridge);
      } catch (error) {
        if (!signal.aborted) bridge.log(`cannot delete expired nodes: ${errorMessageOf(error)}`);
      }
    }
  };
  void repeat(sessionsEveryMs, reapSessions);
  void repeat(containersEveryMs, reapContainers);
}

async function reapSessions(bridge: BridgeContext): Promise<void> {
  const suspects = [...bridge.tree.sessions.keys()].filter((id) => !bridge.feed.leases.has(id));
  while (suspects.length > 0)
    await Promise.all(suspects.splice(0, batchSize).map((id) => maybeReapSession(bridge, id)));
}

async function maybeReapSession({ requests, committer }: BridgeContext, sessionId: number): Promise<void> {
  const path = `/v1/locks/${encodeURIComponent(leaseLockOf(sessionId))}`;
  const { state } = expectView<LockView>(await requests.request({ method: "GET", path }));
  // After a kill, the lock is delayed for as long as the client may still rely on its nodes.
  let isDone = state !== "free";
  while (!isDone) isDone = await committer.submit((draft) => closeSession(draft, sessionId));
}

function reapContainers({ tree, committer }: BridgeContext): Promise<unknown> {
  const empty = [...tree.nodes].filter(
    ([path, node]) => node.isContainer && tree.childrenOf(path).size === 0,
  );
  return Promise.all(empty.map(([path]) => committer.submit((draft) => maybeDeleteContainer(draft, path))));
}
