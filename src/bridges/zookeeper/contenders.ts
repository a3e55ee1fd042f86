/**
 * Recognizes the nodes that lock and election recipes create, called contenders, by their names. The recipe's
 * lock `/jobs/a` corresponds to the Holdfast lock `jobs/a`. While a Holdfast client has that lock, the first
 * contender sees a virtual node before its own, called the rival, and waits for it as for any predecessor.
 */
import { lockNameErrorOf } from "../../api/names.ts";
import { pathOfLock } from "./paths.ts";
import type { WriteRequest } from "./protocol.ts";
import type { Tree } from "./tree.ts";

export interface Contender {
  readonly path: string;
  readonly parent: string;
  /** The name of the Holdfast lock. */
  readonly lock: string;
  readonly number: number;
  readonly isShared: boolean;
  readonly rivalPath: string;
}

/** The names that kazoo, Curator and ZooKeeper's documented lock recipe use. */
const pattern = /^(\/.+)\/[^/]*?(__r?lock__|__WRIT__|__READ__|(?<![^-/])(?:lock|latch)-)(\d{10})$/s;

/** A reader waits only for writers, so its rival has a writer's name. */
const writerMarkers: Readonly<Record<string, string>> = { __rlock__: "__lock__", __READ__: "__WRIT__" };

/** Returns undefined for any other node, and if no Holdfast client could take a lock of the parent's name. */
export function contenderAt(path: string): Contender | undefined {
  const [, parent, marker, number] = pattern.exec(path) ?? [];
  if (parent === undefined || marker === undefined) return undefined;
  const lock = parent.slice(1);
  if (lockNameErrorOf(lock) !== undefined || pathOfLock(lock) !== undefined) return undefined;
  const rivalPath = `${parent}/holdfast-${writerMarkers[marker] ?? marker}0000000000`;
  return { path, parent, lock, number: Number(number), isShared: marker in writerMarkers, rivalPath };
}

/**
 * Returns the contenders that hold the lock according to their recipe: the first writer, or the readers
 * before it. Only they may claim the Holdfast lock. Any other would hold it while it waits for an earlier
 * contender. `leaving` is the path of a contender to ignore, because it has released the lock.
 */
export function leadersOf(tree: Tree, parent: string, leaving?: string): readonly Contender[] {
  const paths = Array.from(tree.childrenOf(parent), (name) => `${parent}/${name}`);
  const contenders = paths.flatMap((path) => (path === leaving ? [] : (contenderAt(path) ?? [])));
  contenders.sort((a, b) => a.number - b.number);
  const firstWriter = contenders.findIndex(({ isShared }) => !isShared);
  return firstWriter < 0 ? contenders : contenders.slice(0, Math.max(1, firstWriter));
}

/**
 * Returns true if the request creates an exclusive contender behind at least two others. Such a create can
 * share a commit with the holder's delete, instead of delaying that delete with a commit of its own.
 */
export function joinsQueue(tree: Tree, request: WriteRequest): boolean {
  const contender = request.kind === "create" ? contenderAt(`${request.path}0000000000`) : undefined;
  return contender?.isShared === false && tree.childrenOf(contender.parent).size >= 2;
}
