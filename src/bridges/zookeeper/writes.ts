/**
 * ZooKeeper's writes, as functions of a draft. A write makes all its checks, in ZooKeeper's order, before its
 * first change. It may run again on a newer draft, so it has no other effects.
 */
import { unreachable } from "../../base/assert.ts";
import { type Contender, contenderAt } from "./contenders.ts";
import type { Draft } from "./draft.ts";
import { string } from "./jute.ts";
import { checkPathLength, isValidPath, parentOf } from "./paths.ts";
import {
  type CreateRequest,
  type Deletion,
  encodeStat,
  Rejection,
  type ResponseBody,
  type TransactionFailure,
  type WriteRequest,
} from "./protocol.ts";
import { emptyNode, type ZNode } from "./records.ts";

/** One connection of one session. */
export interface Writer {
  readonly sessionId: number;
  readonly connection: number;
  /** Returns the session's contender that holds Curator's write lock below `parent`. */
  readonly writeLockIn?: (parent: string) => Contender | undefined;
}

/** Keeps a value within one Redis argument. The cluster's `metadataBytes` is usually the lower limit. */
const dataBytesMax = 32 * 1_024;

export function write(
  draft: Draft,
  writer: Writer,
  request: WriteRequest,
  nodesMax = Infinity,
): ResponseBody {
  checkConnection(draft, writer);
  checkPathLength(request.path);
  switch (request.kind) {
    case "create":
      return create(draft, writer, request, nodesMax);
    case "delete":
      return deleteNode(draft, request.path, request.version);
    case "set-data":
      return setData(draft, request.path, request.data, request.version);
    default:
      return unreachable(request);
  }
}

/** Rejects a request that was delayed on a connection that its session has since replaced. */
export function checkConnection(draft: Draft, { sessionId, connection }: Writer): void {
  const current = draft.connectionOf(sessionId) ?? 0;
  if (current !== connection) throw new Rejection(current === 0 ? "sessionExpired" : "sessionMoved");
}

function create(draft: Draft, writer: Writer, request: CreateRequest, nodesMax: number): ResponseBody {
  const { data, wantsStat } = request;
  const { isEphemeral, isSequential, isContainer } = modeOf(request.flags);
  checkHasParent(request.path);
  if (!request.isOpen) throw new Rejection("invalidAcl", "ACLs other than world:anyone are not supported");
  // Clients set a quota by creating nodes there. Nothing would enforce it.
  if (`${request.path}/`.startsWith("/zookeeper/quota/"))
    throw new Rejection("unimplemented", "quotas are not supported");
  const parent = existing(draft, parentOf(request.path));
  const pathWith = (number: number): string =>
    isSequential ? request.path + String(number).padStart(10, "0") : request.path;
  const named = isSequential ? contenderAt(pathWith(0)) : undefined;
  const contender = isEphemeral || named?.hasCommonName === false ? named : undefined;
  // Number 0 belongs to the rival, which must sort before every contender (contenders.ts).
  const number = Math.max(parent.creations, contender === undefined ? 0 : 1);
  const shared = contender && downgradeNumberOf(draft, writer, contender);
  const isDowngrade = shared !== undefined && draft.node(pathWith(shared)) === undefined;
  const path = pathWith(isDowngrade ? shared : number);
  if (!isValidPath(path)) throw new Rejection("badArguments");
  checkPathLength(path);
  if (draft.node(path) !== undefined) throw new Rejection("nodeExists");
  if (parent.owner !== 0) throw new Rejection("noChildrenForEphemerals");
  if (contender !== undefined && !isEphemeral)
    throw new Rejection("badArguments", `the lock node ${path} must be ephemeral`);
  checkDataLength(data);
  if (draft.nodeCount >= nodesMax)
    throw new Rejection("systemError", `rejected ${path}: there are ${draft.nodeCount} nodes (--nodes-max)`);

  const [zxid, now] = [draft.begin(path), Date.now()];
  const stamps = { czxid: zxid, mzxid: zxid, pzxid: zxid, ctime: now, mtime: now };
  const node = { ...emptyNode, ...stamps, owner: isEphemeral ? writer.sessionId : 0, isContainer, data };
  draft.create(path, node, number + 1);
  return wantsStat ? [string(path), encodeStat(node, 0)] : [string(path)];
}

/**
 * Curator grants the read lock to the thread that has the write lock, whatever is queued between their nodes.
 * The session's readers therefore get the writer's number, which recent versions of Curator choose themselves
 * for a downgrade. With its own number, a downgrade would look like another thread's reader, and keeping the
 * lock for a reader that waits behind another writer would deadlock.
 */
function downgradeNumberOf(draft: Draft, { writeLockIn }: Writer, reader: Contender): number | undefined {
  const held = reader.marker === "__READ__" ? writeLockIn?.(reader.parent) : undefined;
  return held !== undefined && draft.node(held.path) !== undefined ? held.number : undefined;
}

function modeOf(flags: number): Readonly<Record<"isEphemeral" | "isSequential" | "isContainer", boolean>> {
  if (flags === 5 || flags === 6) throw new Rejection("unimplemented", "nodes with a TTL are not supported");
  if (flags < 0 || flags > 4) throw new Rejection("badArguments");
  return { isEphemeral: (flags & 1) !== 0, isSequential: (flags & 2) !== 0, isContainer: flags === 4 };
}

function deleteNode(draft: Draft, path: string, version: number): ResponseBody {
  checkDeletion(draft, { path, version });

  draft.begin(path);
  draft.delete(path);
  return [];
}

function checkDeletion(draft: Draft, { path, version }: Deletion, deletedChildren = 0): void {
  checkHasParent(path);
  if (path === "/") throw new Rejection("badArguments");
  checkVersion(existing(draft, path), version);
  if (draft.childCount(path) > deletedChildren) throw new Rejection("notEmpty");
}

/** The deletions that fit in one commit, even if each has its own parent with the longest path and data. */
export const deletionsMax = 100;

/**
 * Checks all `deletions`, and applies the first `deletionsMax` under one zxid. Returns the first that fails,
 * without having changed anything.
 */
export function deleteAll(
  draft: Draft,
  writer: Writer,
  deletions: readonly Deletion[],
): TransactionFailure | undefined {
  checkConnection(draft, writer);
  if (deletions.length > deletionsMax && deletions.some(({ version }) => version !== -1))
    throw new Rejection(
      "unimplemented",
      `a transaction that checks versions can delete at most ${deletionsMax} nodes`,
    );
  draft.checkUnchanged();
  const [deleted, deletedChildren] = [new Set<string>(), new Map<string, number>()];
  for (const [index, deletion] of deletions.entries()) {
    const { path } = deletion;
    try {
      if (deleted.has(path)) throw new Rejection("noNode");
      checkDeletion(draft, deletion, deletedChildren.get(path));
    } catch (rejection) {
      if (rejection instanceof Rejection) return { index, rejection };
      throw rejection;
    }
    deleted.add(path);
    deletedChildren.set(parentOf(path), (deletedChildren.get(parentOf(path)) ?? 0) + 1);
  }

  draft.begin();
  for (const { path } of deletions.slice(0, deletionsMax)) draft.delete(path);
  return undefined;
}

function setData(draft: Draft, path: string, data: Buffer | undefined, version: number): ResponseBody {
  if (!isValidPath(path)) throw new Rejection("badArguments");
  const before = existing(draft, path);
  checkVersion(before, version);
  // Release 0.2.0 let such a node expire through its key's TTL, which a new value would remove.
  if (before.owner !== 0 && draft.connectionOf(before.owner) === undefined)
    throw new Rejection("systemError", `${path} belongs to a session of an older bridge`);
  checkDataLength(data);

  const node = { ...before, data, version: before.version + 1, mzxid: draft.begin(path), mtime: Date.now() };
  draft.write(path, node);
  return [encodeStat(node, draft.childCount(path))];
}

function checkHasParent(path: string): void {
  if (!path.includes("/") || path.includes("\0")) throw new Rejection("badArguments");
}

function existing(draft: Draft, path: string): ZNode {
  const node = draft.node(path);
  if (node === undefined) throw new Rejection("noNode");
  return node;
}

function checkVersion(node: ZNode, version: number): void {
  if (version !== -1 && version !== node.version) throw new Rejection("badVersion");
}

function checkDataLength(data: Buffer | undefined): void {
  if ((data?.length ?? 0) > dataBytesMax) throw new Rejection("badArguments", "a node's data is too long");
}

export function ensureRoot(draft: Draft): void {
  if (draft.node("/") !== undefined) return;
  draft.begin("/");
  draft.write("/", emptyNode);
}

/**
 * Records a new session, and returns the number of its first connection. Zxids jump to the session's fencing
 * token, so they exceed all earlier ones even after a restore, or after release 0.2.0 used the clock.
 */
export function openSession(draft: Draft, sessionId: number, fence: number): number {
  draft.begin(undefined, fence);
  draft.setConnection(sessionId, 1);
  return 1;
}

/** Moves a session to a new connection and returns its number, or undefined if the session has closed. */
export function moveSession(draft: Draft, sessionId: number): number | undefined {
  const current = draft.connectionOf(sessionId) ?? 0;
  if (current === 0) return undefined;
  draft.begin();
  draft.setConnection(sessionId, current + 1);
  return current + 1;
}

/** Closes a session and deletes its nodes. Returns false if some did not fit and it must be called again. */
export function closeSession(draft: Draft, sessionId: number): boolean {
  const paths = draft.ephemeralsOf(sessionId);
  if (draft.connectionOf(sessionId) === undefined) return true;
  draft.begin();
  draft.setConnection(sessionId, 0);
  for (const path of paths) {
    if (draft.isFull) return false;
    draft.delete(path);
  }
  draft.setConnection(sessionId, undefined);
  return true;
}

/** Deletes a container if its last child is gone. */
export function maybeDeleteContainer(draft: Draft, path: string): void {
  const node = draft.node(path);
  if (node?.isContainer === true && node.creations > 0 && draft.childCount(path) === 0)
    deleteNode(draft, path, -1);
}
