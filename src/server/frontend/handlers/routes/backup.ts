/**
 * POST /v1/cluster:snapshot and GET /v1/cluster/backup. Both save a point-in-time copy of the state while the
 * node keeps serving. A backup contains every write acknowledged before the request, because its snapshot
 * follows a confirmed read. With `consistency=stale`, a follower serves its own state instead of redirecting.
 */
import { Readable } from "node:stream";
import { confirmsHeader } from "../../../../api/frames.ts";
import type { HoldfastNode, SnapshotReply } from "../../../node/contract.ts";
import type { Exchange } from "../exchange.ts";
import type { HandlerRequest } from "../handler-request.ts";
import { routeRejectionOf } from "../request/authorize.ts";
import { unreadyReasons } from "./cluster.ts";

/** Chunk size for reading and sending the snapshot file. */
const chunkBytes = 256 * 1024;

export function makeSnapshot(exchange: Exchange<"make-snapshot">): void {
  withSnapshot(exchange, ({ index, bytes }) =>
    exchange.respond(200, { node: exchange.node.status().name, index, bytes }),
  );
}

export function getBackup(exchange: Exchange<"get-backup">): void {
  const { node, context } = exchange;
  // Only a follower that is caught up serves a stale backup. The leader always confirms the read.
  const isReadyFollower = (): boolean =>
    node.notLeading() !== undefined && unreadyReasons(context.options, context.isClosing).length === 0;
  exchange.read(() => withSnapshot(exchange, (snapshot) => sendBackup(exchange, snapshot)), isReadyFollower);
}

export function confirmBackup(exchange: Exchange<"confirm-backup">): void {
  exchange.context.options.metrics?.recordBackup?.();
  exchange.respond(200, { node: exchange.node.status().name });
}

/** How long a follower waits to apply the leader's revision, and how often it checks. */
const catchUpMsMax = 5_000;
const catchUpCheckMs = 20;

/** Serves a follower's state as the backup, once it includes `revision`. */
export function sendBackupFrom(
  exchange: Exchange,
  incoming: HandlerRequest,
  revision: number,
  waitedMs = 0,
): void {
  if (exchange.isOver) return;
  if (exchange.node.staleView().revision >= revision) {
    // This node's tokens are now as recent as the leader's were.
    const identified = incoming.identify();
    const rejection =
      "problem" in identified ? identified : routeRejectionOf(identified.caller, incoming.match);
    if (rejection !== undefined) return exchange.problem(rejection.problem);
    return withSnapshot(exchange, (snapshot) => sendBackup(exchange, snapshot));
  }
  if (waitedMs >= catchUpMsMax)
    return exchange.reject("no-leader", "This node is behind the leader. Retry on another node.");
  exchange.context.host.after(catchUpCheckMs, () =>
    exchange.guard(() => sendBackupFrom(exchange, incoming, revision, waitedMs + catchUpCheckMs)),
  );
}

function sendBackup(exchange: Exchange, { index, bytes }: CreatedSnapshot): void {
  exchange.setHeader("holdfast-revision", String(index));
  exchange.setHeader("content-disposition", `attachment; filename="holdfast-${index}.backup"`);
  const body = Readable.from(readChunks(exchange.node, index, bytes), { objectMode: false });
  if (exchange.request.headers[confirmsHeader] === undefined)
    body.once("end", () => exchange.context.options.metrics?.recordBackup?.());
  exchange.stream("application/octet-stream", bytes, body);
}

type CreatedSnapshot = Extract<SnapshotReply, { readonly kind: "made" }>;

function withSnapshot(exchange: Exchange, onCreated: (snapshot: CreatedSnapshot) => void): void {
  exchange.node.snapshot((reply) =>
    exchange.guard(() => {
      if (exchange.isOver) return;
      if (reply.kind === "made") return onCreated(reply);
      exchange.reject("overloaded", `Could not take a snapshot: ${reply.why}. Retry the request.`, {
        reason: "snapshot",
      });
    }),
  );
}

async function* readChunks(
  node: HoldfastNode,
  index: number,
  total: number,
): AsyncGenerator<Uint8Array, void> {
  for (let offset = 0; offset < total; ) {
    const piece = await new Promise<Uint8Array | undefined>((resolve) =>
      node.snapshotPart(index, offset, chunkBytes, (part) => resolve(part?.bytes)),
    );
    // The snapshot was replaced by a newer one, or the node is stopping. The client detects the truncated
    // body by comparing it with Content-Length.
    if (piece === undefined || piece.length === 0) throw new Error("the snapshot is no longer available");
    yield piece;
    offset += piece.length;
  }
}
