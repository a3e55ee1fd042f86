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
  /** The part of the name that identifies the recipe, such as `__lock__`. */
  readonly marker: string;
  readonly number: number;
  readonly isShared: boolean;
  /** True if nodes that are not locks may well have such a name, so that a persistent one is allowed. */
  readonly hasCommonName: boolean;
  readonly rivalPath: string;
}

/** Captures the parent, a prefix, the marker and the number. docs/guides/migrating.md lists the recipes. */
const pattern =
  /^(\/.+)\/([^/]*?)(__r?lock__|__WRIT__|__READ__|(?<![^-/])(?:lock-|latch-|read-|write-|n_)|(?<=\/)x-\d+-)(\d{10})$/s;
const commonMarker = /^(read-|write-|n_|x-)/;

/** A reader waits only for writers, so its rival has a writer's name. */
const writerMarkers: Readonly<Record<string, string>> = {
  __rlock__: "__lock__",
  __READ__: "__WRIT__",
  "read-": "write-",
};

/** Returns undefined for any other node, and if no Holdfast client could take a lock of the parent's name. */
export function contenderAt(path: string): Contender | undefined {
  const [, parent, prefix, marker, number] = pattern.exec(path) ?? [];
  if (parent === undefined || marker === undefined) return undefined;
  const lock = parent.slice(1);
  if (lockNameErrorOf(lock) !== undefined || pathOfLock(lock) !== undefined) return undefined;
  const hasCommonName = commonMarker.test(marker);
  // ZooKeeper's election class and shared locks expect their marker at the start of every name.
  const isBare = hasCommonName && prefix === "" && !marker.startsWith("x-");
  const rivalPath = `${parent}/${isBare ? "" : "holdfast-"}${writerMarkers[marker] ?? marker}0000000000`;
  const isShared = marker in writerMarkers;
  return { path, parent, lock, marker, number: Number(number), isShared, hasCommonName, rivalPath };
}

/**
 * Returns the contenders that are first according to their recipe: the first writer, or the readers before
 * it. Only they may claim the Holdfast lock. Any other would hold it while it waits for an earlier contender.
 */
export function leadersOf(tree: Tree, parent: string): readonly Contender[] {
  const contenders = [...tree.childrenOf(parent)].flatMap((name) => contenderAt(`${parent}/${name}`) ?? []);
  contenders.sort((a, b) => a.number - b.number || Number(a.isShared) - Number(b.isShared));
  const firstWriter = contenders.findIndex(({ isShared }) => !isShared);
  return firstWriter < 0 ? contenders : contenders.slice(0, Math.max(1, firstWriter));
}

/** Returns the contender with a rival that blocks only the numbers above `number`. */
export function withRivalAt(contender: Contender, number: number): Contender {
  return { ...contender, rivalPath: contender.rivalPath.slice(0, -10) + String(number).padStart(10, "0") };
}

/**
 * Curator sorts a listing by number alone, and stably. Within one number, the writer must come first, then its
 * readers, and then the rival of a later reader.
 */
export function inListingOrder(names: Iterable<string>, rivals: readonly string[]): readonly string[] {
  const all = [...names];
  const isReader = (name: string): boolean => name.includes("__READ__");
  return [...all.filter((name) => !isReader(name)), ...all.filter(isReader), ...rivals];
}

/**
 * Returns true if the request creates an exclusive contender behind at least two others. Such a create can
 * share a commit with the holder's delete, instead of delaying that delete with a commit of its own.
 */
export function joinsQueue(tree: Tree, request: WriteRequest): boolean {
  const contender = request.kind === "create" ? contenderAt(`${request.path}0000000000`) : undefined;
  return contender?.isShared === false && tree.childrenOf(contender.parent).size >= 2;
}
