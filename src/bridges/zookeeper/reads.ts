/** ZooKeeper's reads and watch requests. They are served from the replica, each in one synchronous step. */
import { unreachable } from "../../base/assert.ts";
import { inListingOrder } from "./contenders.ts";
import { buffer, string, strings } from "./jute.ts";
import { checkPathLength } from "./paths.ts";
import {
  encodeStat,
  openAcl,
  type ReadRequest,
  Rejection,
  type ResponseBody,
  type SetWatchesRequest,
} from "./protocol.ts";
import type { RecipeLocks } from "./recipe-locks.ts";
import type { ZNode } from "./records.ts";
import type { Tree } from "./tree.ts";
import type { Watches, WatchKind, ZNodeWatcher } from "./watches.ts";

/** The state that one connection reads. */
export interface ReadScope {
  readonly tree: Tree;
  readonly watches: Watches;
  readonly locks: RecipeLocks;
  readonly watcher: ZNodeWatcher;
}

/** The kinds of watch for each of ZooKeeper's watcher types. */
const watcherTypes: Readonly<Record<number, readonly WatchKind[]>> = {
  1: ["children"],
  2: ["data"],
  3: ["children", "data"],
};

export function read(scope: ReadScope, request: ReadRequest): ResponseBody {
  if (request.kind === "set-watches") return setWatches(scope, request);
  const { watches, watcher } = scope;
  const { path } = request;
  checkPathLength(path);
  switch (request.kind) {
    case "exists":
      if (path.includes("\0")) throw new Rejection("badArguments");
      if (request.watch) watches.add(watcher, "data", path);
      return [statOf(scope, path)];
    case "get-data": {
      const { data } = existing(scope, path);
      if (request.watch) watches.add(watcher, "data", path);
      return [buffer(data), statOf(scope, path)];
    }
    case "get-children":
    case "get-children-and-stat": {
      const stat = statOf(scope, path);
      if (request.watch) watches.add(watcher, "children", path);
      const names = strings(inListingOrder(scope.tree.childrenOf(path), scope.locks.rivalsIn(path)));
      return request.kind === "get-children" ? [names] : [names, stat];
    }
    case "get-acl":
      return [...openAcl, statOf(scope, path)];
    case "sync":
      return [string(path)];
    case "check-watches":
    case "remove-watches": {
      const kinds = watcherTypes[request.type]?.filter((kind) => watches.has(watcher, kind, path)) ?? [];
      if (kinds.length === 0) throw new Rejection("noWatcher");
      if (request.kind === "remove-watches") for (const kind of kinds) watches.remove(watcher, kind, path);
      return [];
    }
    default:
      return unreachable(request);
  }
}

function nodeAt({ tree, locks }: ReadScope, path: string): ZNode | undefined {
  return tree.nodes.get(path) ?? locks.virtualNode(path);
}

function existing(scope: ReadScope, path: string): ZNode {
  const node = nodeAt(scope, path);
  if (node === undefined) throw new Rejection("noNode");
  return node;
}

function statOf(scope: ReadScope, path: string): Buffer {
  return encodeStat(existing(scope, path), scope.tree.childrenOf(path).size);
}

/** Restores the watches of a client that has reconnected. A watch fires now only if it missed a change. */
function setWatches(scope: ReadScope, { zxid, data, absent, children }: SetWatchesRequest): ResponseBody {
  const { watches, watcher } = scope;
  for (const path of [...data, ...absent, ...children]) checkPathLength(path);
  for (const path of data) {
    const node = nodeAt(scope, path);
    if (node === undefined) watcher.notify({ kind: "deleted", path });
    else if (node.mzxid > zxid) watcher.notify({ kind: "dataChanged", path });
    else watches.add(watcher, "data", path);
  }
  for (const path of absent) {
    if (nodeAt(scope, path) === undefined) watches.add(watcher, "data", path);
    else watcher.notify({ kind: "created", path });
  }
  for (const path of children) {
    const node = nodeAt(scope, path);
    if (node === undefined) watcher.notify({ kind: "deleted", path });
    else if (node.pzxid > zxid) watcher.notify({ kind: "childrenChanged", path });
    else watches.add(watcher, "children", path);
  }
  return [];
}
